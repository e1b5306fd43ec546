"""Numba kernels for the inner iterations of TV-L1 flow.

An H x W plane is a flat float32 array of ``(H + 2) * pitch`` values, where ``pitch > W`` is a
multiple of 8. Pixel ``(x, y)`` is at index ``(y + 1) * pitch + x``, and the padding is 0. Rows are
thus whole SIMD vectors and borders need no branches. The padding stays 0 because all terms of its
update are 0.

The warp and median kernels use the same planes but are called from Python: numba's cache does not
notice changes to callees in other files.
"""

import numpy as np
from numpy.typing import NDArray

from pipelines.io.compiling import compiled_loops
from pipelines.io.vectors import Value, Vectors, vector_loop

Plane = NDArray[np.float32]
# Planes of one pyramid level. u1, u2: rightward and downward flow in px. ix, iy: gradient of the
# warped frame. rho: residual at u = 0. inverse: -1 / squared gradient norm. p11, p12 and p21, p22:
# horizontal and vertical dual variables of u1 and u2.
NUM_PLANES = 10

VECTOR = 8  # float32 lanes per SIMD vector


@vector_loop
def _update_flow(
    planes: Vectors,
    start: Value,
    above: Value,
    bound: Value,
    theta: Value,
    changes: Vectors | None = None,
) -> None:
    """Update one row of the flow u, adding each pixel's squared change to `changes` if given.

    The three cases of the thresholding step (Zach et al. 2007, Eq. 15) reduce to clamping -rho /
    |g|^2 to [-bound, bound].
    """
    u1, u2, ix, iy, rho, inverse, p11, p12, p21, p22 = range(NUM_PLANES)
    p = planes
    a, b, gx, gy = p[u1, start], p[u2, start], p[ix, start], p[iy, start]
    step = (p[rho, start] + gx * a + gy * b) * p[inverse, start]
    step = step.max(bound * -1).min(bound)
    across, down = p[p11, start] - p[p11, start - 1], p[p21, start] - p[p21, start - 1]
    new_a = a + step * gx + theta * (across + p[p12, start] - p[p12, above])
    new_b = b + step * gy + theta * (down + p[p22, start] - p[p22, above])
    p[u1, start], p[u2, start] = new_a, new_b
    if changes:
        change_a, change_b = new_a - a, new_b - b
        changes[0] = changes[0] + (change_a * change_a + change_b * change_b)


@vector_loop
def _update_dual(planes: Vectors, steps: Vectors, start: Value, below: Value, step: Value) -> None:
    """Update one row of the dual variables p, with forward differences (IPOL 2013, Eq. 14)."""
    u1, u2, _, _, _, _, p11, p12, p21, p22 = range(NUM_PLANES)
    p = planes
    a, b = p[u1, start], p[u2, start]
    ax, ay = steps[0] * (p[u1, start + 1] - a), step * (p[u1, below] - a)
    bx, by = steps[0] * (p[u2, start + 1] - b), step * (p[u2, below] - b)
    length_a, length_b = (ax * ax + ay * ay).call("sqrt"), (bx * bx + by * by).call("sqrt")
    scale_a, scale_b = 1 / (length_a + 1), 1 / (length_b + 1)
    p[p11, start] = (p[p11, start] + ax) * scale_a
    p[p12, start] = (p[p12, start] + ay) * scale_a
    p[p21, start] = (p[p21, start] + bx) * scale_b
    p[p22, start] = (p[p22, start] + by) * scale_b


@compiled_loops
def iterate(
    planes: Plane,
    steps: Plane,
    num_rows: int,
    bound: np.float32,
    theta: np.float32,
    step: np.float32,
    limit: float,
    max_iterations: int,
) -> bool:
    """Alternately update the flow u and the dual variables p; return whether u converged.

    Each iteration is one pass that reads 10 planes and writes 6: dual row y - 1 is updated right
    after flow row y, while both are in the L1 cache.

    `step` is tau / theta and `bound` is lambda * theta. `steps` ``(pitch,)`` is `step` for pixels
    with a right neighbour, else 0. Convergence means a summed squared change of at most `limit`;
    the summation stops once it exceeds `limit`.
    """
    pitch = steps.shape[0]
    changes = np.empty(pitch, np.float32)
    for _ in range(max_iterations):
        changes[:] = 0
        change = 0.0
        for y in range(num_rows):
            start, above = (y + 1) * pitch, y * pitch
            if change <= limit:
                _update_flow(pitch, (planes, start, above, bound, theta, changes))
            else:
                _update_flow(pitch, (planes, start, above, bound, theta))
            if y > 0:
                _update_dual(pitch, (planes, steps, above, start, step))
            if change <= limit and (y % 16 == 15 or y + 1 == num_rows):
                change = 0.0
                for column in changes:
                    change += float(column)
        last = num_rows * pitch
        _update_dual(pitch, (planes, steps, last, last, step))
        if change <= limit:
            return True
    return False
