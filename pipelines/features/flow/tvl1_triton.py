"""Triton kernel for one pyramid level of TV-L1; `tvl1_kernel` has the same steps for a CPU.

One program solves one frame pair, and stops when that pair has converged. So a pair's flow does not
depend on its batch. Sizes and parameters are arguments, so that one compilation serves all videos.

A plane is a flat array of H * W values, padded to `stride` with zeros, which all updates leave 0.
A program's `block` threads take one pixel each at a time, or `wide` pixels in the iterations. They
meet at a barrier before any of them reads what another has written.
"""

import triton
import triton.language as tl

# Planes of a pair: the flow (2), the first frame, the next one and its gradients (3), the data
# term, the dual variables of both flow components (2 each), and the median filter's output (2).
FIRST, NEXT, IX, IY, RHO, DUAL, SPARE, NUM_PLANES = map(tl.constexpr, (2, 3, 6, 7, 8, 9, 13, 15))


@triton.jit
def _median(plane: tl.tensor, i: tl.tensor, level: tl.tuple, radius: tl.constexpr) -> tl.tensor:
    """Sort each pixel's window by insertion; the compiler keeps only what the middle depends on."""
    _, _, height, width = level
    infinity = tl.full(i.shape, float("inf"), tl.float32)
    ordered = -infinity, infinity
    for dy in tl.static_range(-radius, radius + 1):
        row = plane + tl.minimum(tl.maximum(i // width + dy, 0), height - 1) * width
        for dx in tl.static_range(-radius, radius + 1):
            value = tl.load(row + tl.minimum(tl.maximum(i % width + dx, 0), width - 1))
            merged = (-infinity,)
            for k in tl.static_range(1, len(ordered)):
                kth = tl.minimum(tl.maximum(value, ordered[k - 1]), ordered[k])
                merged += (kth,)  # type: ignore[assignment]
            ordered = merged + (infinity,)  # noqa: RUF005 - Triton can't unpack tuples
    return ordered[len(ordered) // 2]


@triton.jit
def _filter(level: tl.tuple, radius: tl.constexpr, block: tl.constexpr) -> None:
    planes, stride, height, width = level
    for axis in range(2):
        flow, spare = planes + axis * stride, planes + (SPARE + axis) * stride
        for start in range(0, height * width, block):
            i = start + tl.arange(0, block)
            tl.store(spare + i, _median(flow, i, level, radius), i < height * width)
    tl.debug_barrier()
    for start in range(0, 2 * stride, 4 * block):
        i = start + tl.arange(0, 4 * block)
        filtered = tl.load(planes + SPARE * stride + i, i < 2 * stride)
        tl.store(planes + i, filtered, i < 2 * stride)
    tl.debug_barrier()


@triton.jit
def _cubic(offset: tl.tensor, tap: tl.constexpr) -> tl.tensor:
    """Return one of the 4 cubic convolution weights (Keys 1981, a = -0.75)."""
    t = offset if tap < 2 else 1 - offset
    if tap == 0 or tap == 3:
        weight = t * (1 - t) * (1 - t) * -0.75
    else:
        weight = (1.25 * t - 2.25) * t * t + 1
    return weight


@triton.jit
def _warp(level: tl.tuple, block: tl.constexpr) -> None:
    """Resample the next frame and its gradients along the flow, and linearise the data term."""
    planes, stride, height, width = level
    for start in range(0, height * width, block):
        i = start + tl.arange(0, block)
        pixel, exists = planes + i, i < height * width
        u1, u2 = tl.load(pixel, exists, 0.0), tl.load(pixel + stride, exists, 0.0)
        across = tl.minimum(tl.maximum(u1 + i % width, -3.0), width + 1.0)
        down = tl.minimum(tl.maximum(u2 + i // width, -3.0), height + 1.0)
        left, top = tl.floor(across), tl.floor(down)
        value, ix, iy = tl.zeros_like(u1), tl.zeros_like(u1), tl.zeros_like(u1)
        for row in tl.static_range(4):
            for column in tl.static_range(4):
                x, y = left.to(tl.int32) + column - 1, top.to(tl.int32) + row - 1
                weight = _cubic(across - left, column) * _cubic(down - top, row)
                is_inside = (x >= 0) & (x < width) & (y >= 0) & (y < height)
                source = planes + NEXT * stride + y * width + x
                value += weight * tl.load(source, is_inside, 0.0)
                ix += weight * tl.load(source + stride, is_inside, 0.0)
                iy += weight * tl.load(source + 2 * stride, is_inside, 0.0)
        tl.store(pixel + IX * stride, ix, exists)
        tl.store(pixel + IY * stride, iy, exists)
        rho = value - ix * u1 - iy * u2 - tl.load(pixel + FIRST * stride, exists, 0.0)
        tl.store(pixel + RHO * stride, rho, exists)
    tl.debug_barrier()


@triton.jit
def _update_flow(
    level: tl.tuple, bound: tl.tensor, theta: tl.tensor, block: tl.constexpr
) -> tl.tensor:
    """Update the flow (Zach et al. 2007, Eq. 15), and return its summed squared change."""
    planes, stride, _, width = level
    changes = tl.zeros([block], tl.float32)
    for start in range(0, stride, block):
        i = start + tl.arange(0, block)
        pixel, exists = planes + i, i < stride
        # The dual variables of the last column stay 0, so a row's first pixel needs no mask.
        has_left, has_above = exists & (i > 0), exists & (i >= width)
        u1, u2 = tl.load(pixel, exists, 0.0), tl.load(pixel + stride, exists, 0.0)
        ix = tl.load(pixel + IX * stride, exists, 0.0)
        iy = tl.load(pixel + IY * stride, exists, 0.0)
        residual = tl.load(pixel + RHO * stride, exists, 0.0) + ix * u1 + iy * u2
        pull = -residual / tl.maximum(ix * ix + iy * iy, 1.1920929e-07)
        pull = tl.minimum(tl.maximum(pull, -bound), bound)
        neighbours = stride, width, exists, has_left, has_above
        change1 = pull * ix + theta * _divergence(pixel + DUAL * stride, neighbours)
        change2 = pull * iy + theta * _divergence(pixel + (DUAL + 2) * stride, neighbours)
        tl.store(pixel, u1 + change1, exists)
        tl.store(pixel + stride, u2 + change2, exists)
        changes += change1 * change1 + change2 * change2
    tl.debug_barrier()
    return tl.sum(changes)


@triton.jit
def _divergence(dual: tl.tensor, neighbours: tl.tuple) -> tl.tensor:
    stride, width, exists, has_left, has_above = neighbours
    across = tl.load(dual, exists, 0.0) - tl.load(dual - 1, has_left, 0.0)
    down = tl.load(dual + stride, exists, 0.0) - tl.load(dual + stride - width, has_above, 0.0)
    return across + down


@triton.jit
def _update_dual(level: tl.tuple, step: tl.tensor, block: tl.constexpr) -> None:
    """Update the dual variables, with forward differences (IPOL 2013, Eq. 14)."""
    planes, stride, height, width = level
    for start in range(0, stride, block):
        i = start + tl.arange(0, block)
        exists, has_below = i < stride, i < (height - 1) * width
        has_right = (i % width < width - 1) & (i < height * width)
        for axis in tl.static_range(2):
            flow, dual = planes + axis * stride + i, planes + (DUAL + 2 * axis) * stride + i
            u = tl.load(flow, exists, 0.0)
            dx = tl.where(has_right, tl.load(flow + 1, has_right, 0.0) - u, 0.0) * step
            dy = tl.where(has_below, tl.load(flow + width, has_below, 0.0) - u, 0.0) * step
            across, down = tl.load(dual, exists, 0.0), tl.load(dual + stride, exists, 0.0)
            scale = 1 / (1 + tl.sqrt(dx * dx + dy * dy))
            tl.store(dual, (across + dx) * scale, exists)
            tl.store(dual + stride, (down + dy) * scale, exists)
    tl.debug_barrier()


@triton.jit(do_not_specialize=["height", "width", "num_warpings", "num_outer", "num_inner"])
def solve_level(
    planes: tl.tensor,
    stride: tl.tensor,
    height: tl.tensor,
    width: tl.tensor,
    bound: tl.tensor,
    theta: tl.tensor,
    step: tl.tensor,
    limit: tl.tensor,
    num_warpings: tl.tensor,
    num_outer: tl.tensor,
    num_inner: tl.tensor,
    radius: tl.constexpr,
    block: tl.constexpr,
    wide: tl.constexpr,
) -> None:
    """Refine the flow in `planes` (N, NUM_PLANES, stride), which are 0 but for flow and frames."""
    level = planes + tl.program_id(0).to(tl.int64) * NUM_PLANES * stride, stride, height, width
    for _ in range(num_warpings):
        _warp(level, block)
        iteration = 0
        while iteration < num_outer * num_inner:
            if radius > 0 and iteration % num_inner == 0:
                _filter(level, radius, block)
            change = _update_flow(level, bound, theta, wide * block)
            _update_dual(level, step, wide * block)
            iteration = tl.where(change <= limit, num_outer * num_inner, iteration + 1)
