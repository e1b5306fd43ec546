// For more sessions: NUM_SEEDS=5000 node tests/unit/labs/labelling/random_sessions.test.mjs
import assert from "node:assert/strict";
import process from "node:process";
import test from "node:test";
import { HeadlessEditor } from "../../../headless_editor.mjs";
import { RandomSession } from "./random_session.mjs";

test("random keys and gestures break no invariant", (context) => {
  for (let seed = 0; seed < Number(process.env.NUM_SEEDS ?? 200); seed++) {
    const session = new RandomSession(seed, HeadlessEditor);
    try {
      session.play();
      session.finish();
      assert(!session.violations.length, JSON.stringify(session.violations[0]));
    } catch (error) {
      context.diagnostic(`seed ${seed}`);
      throw error;
    }
  }
});
