/** Keeps ended firings with their results: first in memory, then in blocks, and then not at all. */
import type { Block, Firing, Job, State } from '../state.ts'

interface Expiry {
  readonly before: number
  readonly maxBytes: number
}

/** Whether someone may ask for the outcome of this firing by its enqueue id. */
export function keepsOutcome({ blocks }: State, { cause, history, phase }: Firing): boolean {
  const isAskedFor = cause === 'call' || (cause === 'person' && phase !== 'missed')
  return blocks.room !== undefined && history === undefined && isAskedFor
}

function outcomeKindOf({ phase }: Firing): 'succeeded' | 'cancelled' {
  return phase === 'succeeded' ? phase : 'cancelled'
}

export function sizeOfOutcome({ payload, runs }: Firing): number {
  let size = payload.length
  for (const { result, attempts } of runs) {
    size += result.length
    for (const { reason } of attempts) size += reason.length + 100
  }
  return size
}

export function addOutcome(state: State, firing: Firing): void {
  const { blocks } = state
  blocks.outcomes.set(firing.id, firing)
  blocks.of(firing.job).outcomes[outcomeKindOf(firing)].add(firing)
  blocks.outcomeBytes += sizeOfOutcome(firing)
  const isBeyond = (share: number): boolean =>
    blocks.outcomes.size > share * blocks.room!.maxCount ||
    blocks.outcomeBytes > share * blocks.room!.maxBytes
  if (!isBeyond(1)) return
  // A map is slow to find its first entry after many deletions, so they come in batches.
  for (const oldest of blocks.outcomes.values()) {
    if (oldest === firing || !isBeyond(0.9)) return
    removeOutcome(state, oldest)
  }
}

export function removeOutcome({ blocks }: State, firing: Firing): void {
  blocks.outcomes.delete(firing.id)
  blocks.of(firing.job).outcomes[outcomeKindOf(firing)].delete(firing)
  blocks.outcomeBytes -= sizeOfOutcome(firing)
}

/** Whether {@link expire} would remove anything. */
export function canExpire({ blocks }: State, { before, maxBytes }: Expiry): boolean {
  const [[firing], [block]] = [blocks.outcomes.values(), blocks.ended]
  const oldestAt = Math.min(firing?.endedAt ?? Infinity, block?.at ?? Infinity)
  return oldestAt < before || blocks.endedBytes > maxBytes
}

export function expire(state: State, { before, maxBytes }: Expiry): number {
  const { blocks } = state
  for (const firing of blocks.outcomes.values()) {
    if (firing.endedAt >= before) break
    removeOutcome(state, firing)
  }
  for (const block of blocks.ended) {
    if (block.at >= before && blocks.endedBytes <= maxBytes) break
    removeBlock(state, block)
  }
  return 1
}

/** The job must have no open firings. */
export function removeOutcomesOfJob(state: State, job: Job): void {
  const own = state.blocks.byJob.get(job)
  if (own === undefined) return
  for (const block of own.filter(() => true)) removeBlock(state, block)
  for (const firing of [...own.outcomes.succeeded, ...own.outcomes.cancelled])
    removeOutcome(state, firing)
  state.blocks.byJob.delete(job)
}

/** After this, nothing refers to the block's row. */
export function removeBlock(state: State, block: Block): void {
  state.blocks.remove(block)
  state.notify('onBlockRemoved', block)
}
