/**
 * Applies the commands that move the firings of ordinary jobs into blocks and back. None needs a row.
 *
 *     in memory ─ row, then `pack` ─► block ─ `unpack` ─► in memory
 *                                       ├─ `retry` ──► revived block ─ `unpack` ─► due
 *                                       └─ `cancel` ─► discarded block ─ `expire`
 */
import { MinHeap } from '@settee/kit/internal'
import type { JobStatus } from '../../protocol/job-client.ts'
import type { Content } from '../commands.ts'
import { readFiring } from '../firing-fields.ts'
import { activateQueued, addOpenFiring, fire, removePackedFiring } from '../firings.ts'
import { holderOf, releaseKey } from '../keys.ts'
import { Backlog, firingPhases, type Block, type Firing, type Job, type State } from '../state.ts'
import { isEndedKind, isLineKind, listIds, readerOf, setIds, statusOfKind } from './block.ts'
import { addOutcome, keepsOutcome, removeBlock, removeOutcome } from './outcomes.ts'

export function useBlocks(state: State, { maxCount, maxBytes }: Content<'useBlocks'>): number {
  const earlier = state.blocks.room === undefined ? [...state.ended.values()].flat() : []
  state.blocks.room = { maxCount, maxBytes }
  for (const firing of earlier.sort((one, other) => one.endedAt - other.endedAt))
    if (keepsOutcome(state, firing)) addOutcome(state, firing)
  return 1
}

/** A hash that changes whenever a command changes an open firing. @format */
export function versionOf(firing: Firing): number {
  const mix = (hash: number, value: number): number =>
    Math.imul(hash ^ (hash >>> 15) ^ value, 0xcc9e2d51) + 1
  let hash = mix(firingPhases.indexOf(firing.phase) << 24, (holderOf(firing)?.revision ?? -1) + 1)
  for (const { offset, phase, attempts } of firing.runs)
    hash = mix(mix(mix(hash, offset), attempts.at(-1)?.token ?? 0), Number(phase === 'leased'))
  return hash >>> 0
}

/** Returns the number of firings that have left memory, or -1 if the row is not needed. */
export function pack(state: State, content: Content<'pack'>): number {
  const { blocks } = state
  const { firings, versions, merged, kind } = content
  const job = state.jobs.get(content.job)
  if (job === undefined) return -1
  const isEnded = isEndedKind(kind)
  const packed: Firing[] = []
  for (const [i, id] of listIds({ ids: firings }).entries()) {
    const firing = (isEnded ? blocks.outcomes : state.firings).get(id)
    if (firing?.job === job && (isEnded || versionOf(firing) === versions[i])) packed.push(firing)
  }
  if (packed.length === 0) return -1
  const ids = packed.map(({ id }) => id)
  for (const old of merged.map((write) => blocks.byWrite.get(write))) {
    if (old?.kind !== kind) continue
    ids.push(...listIds(old))
    removeBlock(state, old)
  }
  blocks.add(makeBlock(job, content, ids.sort(byValue)))
  if (isEnded) {
    for (const firing of packed) removeOutcome(state, firing)
    return packed.length
  }
  const backlog = job.backlog!
  backlog.evictedCount += packed.length
  for (const firing of packed) removePackedFiring(state, firing)
  if (kind !== 'queued') return packed.length
  backlog.queued = new MinHeap()
  for (const one of backlog.firings) if (one.phase === 'queued') backlog.queued.push(one.id, one)
  return packed.length
}

type Description = Omit<Content<'pack'>, 'firings' | 'versions' | 'merged' | 'ids'>

export function makeBlock(job: Job, description: Description, ids: readonly number[]): Block {
  const { kind, line, write, checksum, at, keptUntilMs, sizeBytes } = description
  const filter = new Uint8Array(description.filter)
  return setIds({ job, kind, line, write, checksum, at, keptUntilMs, sizeBytes, filter }, ids)
}

export function unpack(state: State, { write, at, firings }: Content<'unpack'>): number {
  const { blocks } = state
  const block = blocks.byWrite.get(write)
  if (block === undefined || isEndedKind(block.kind)) return 0
  const { job, kind } = block
  const rest = new Set(listIds(block))
  const unpacked = firings
    .map((bytes) => readFiring(readerOf(bytes), job))
    .filter(({ id }) => rest.delete(id))
  if (rest.size === 0) removeBlock(state, block)
  else {
    blocks.remove(block)
    block.at = Math.max(block.at, at)
    blocks.add(setIds(block, [...rest]))
  }
  job.backlog!.evictedCount -= unpacked.length
  for (const firing of unpacked) {
    for (const run of addOpenFiring(state, firing).runs)
      if (run.phase !== 'done') state.leases.restore(run)
    if (kind === 'revived') fire(state, firing, true)
    else if (kind === 'deferred') state.notifyFiring(firing)
  }
  if (isLineKind(kind)) activateQueued(state, job)
  return unpacked.length
}

/** Cancels the firings of the job's blocks that have one of these statuses, and counts them. */
export function cancelBlocks(state: State, name: string, statuses: readonly JobStatus[]): number {
  const job = state.jobs.get(name)
  const own = job && state.blocks.byJob.get(job)
  const found = own?.filter(({ kind }) => statuses.includes(statusOfKind[kind]))
  let count = 0
  for (const block of found ?? []) {
    if (job!.keys?.byFiring.size) releaseKeys(state, block)
    count += discard(state, block)
  }
  if (count > 0) state.notify('onBlocks', job!, count)
  return count
}

function releaseKeys(state: State, block: Block): void {
  for (const id of listIds(block)) releaseKey(state, block.job, id)
}

/** Makes the dead firings of the job's blocks due, and counts them. */
export function retryBlocks(state: State, name: string): number {
  const job = state.jobs.get(name)
  const dead = [...((job && state.blocks.byJob.get(job)?.others.get('dead')) ?? [])]
  for (const block of dead.sort((one, other) => one.firstId - other.firstId)) {
    state.blocks.remove(block)
    state.blocks.add(Object.assign(block, { kind: 'revived', at: 0 }))
  }
  if (dead.length > 0) state.notify('onBlocks', job!, 0)
  return dead.reduce((sum, { count }) => sum + count, 0)
}

export function dropBlock(state: State, { write }: Content<'dropBlock'>): number {
  const block = state.blocks.byWrite.get(write)
  if (block === undefined || isEndedKind(block.kind)) return 0
  releaseKeys(state, block)
  discard(state, block)
  removeBlock(state, block)
  activateQueued(state, block.job)
  state.notify('onBlocks', block.job, block.count)
  return block.count
}

/** Call this for a block of a snapshot. */
export function restoreBlock({ blocks }: State, block: Block): void {
  blocks.add(block)
  if (!isEndedKind(block.kind)) (block.job.backlog ??= new Backlog()).evictedCount += block.count
}

function discard({ blocks, at }: State, block: Block): number {
  const { job, count } = block
  blocks.remove(block)
  blocks.add(Object.assign(block, { kind: 'discarded', line: '', at }))
  job.backlog!.evictedCount -= count
  if (job.backlog!.firings.size + job.backlog!.evictedCount === 0) job.backlog = undefined
  return count
}

function byValue(one: number, other: number): number {
  return one - other
}
