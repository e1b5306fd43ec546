// Save a tab's edits in order. Each states the version of the recording's rows on which it rests.
export class Saver {
  numUnsaved = 0;
  done = Promise.resolve();
  #server;
  #versions;
  #isRejected = false; // The table lacks an edit that the page has, so no later one may follow.

  // `server` has `saved` and `saves` of ask.js.
  constructor(server, recordings) {
    this.#server = server;
    this.takeVersions(recordings);
  }

  get isBlocked() {
    return this.#isRejected || this.#server.saves.isBlocked;
  }

  get status() {
    if (this.isBlocked) return "Not saved";
    return this.numUnsaved || this.#server.saves.numPending ? "Saving…" : "Saved";
  }

  // Return whether each recording has changed.
  takeVersions(recordings) {
    const before = this.#versions;
    this.#versions = recordings.map(({ version }) => version);
    return this.#versions.map((version, number) => version !== before?.[number]);
  }

  // Return whether `readVersions` shows an edit that this tab has not made.
  async isOutdated(readVersions) {
    const before = String(this.#versions);
    const versions = await readVersions();
    const isIdle = this.status === "Saved" && before === String(this.#versions);
    return Boolean(versions) && isIdle && before !== String(versions);
  }

  // Run a request once all earlier edits are stored.
  afterEdits(request) {
    this.done = this.done.then(() => (this.#isRejected ? undefined : request()));
    return this.done;
  }

  save({ number, removed, added }) {
    this.numUnsaved++;
    return this.afterEdits(async () => {
      const edit = { removed, added, version: this.#versions[number] };
      this.#versions[number] = await this.#server.saved(`edit/${number}`, edit);
      if (this.#versions[number]) this.numUnsaved--;
      else this.#isRejected = true;
    });
  }
}
