/** Brings the firings of blocks back into memory, shortly before they are needed and as far as they fit. */
import { isEndedKind, isTimedKind, listIds } from '../../core/blocks/block.ts'
import { activatesInOrder } from '../../core/firings.ts'
import { hasRoomToUnpack } from '../../core/limits.ts'
import type { Block, Firing, Job } from '../../core/state.ts'
import { isRowError, type Failures } from '../eviction/failures.ts'
import type { EvictionPorts } from '../eviction/ports.ts'
import type { BlockRows, Entry } from './block-rows.ts'
import { isInLine, isServed, minKeyCount, sizeOfFiring, type Head } from './candidates.ts'
import type { Line, Lines } from './lines.ts'

export interface UnpackerPorts extends EvictionPorts {
  readonly rows: BlockRows
  readonly lines: Lines
  readonly failures: Failures
  readonly countLoads: (count: number) => void
}

/** A block, and which of its firings are wanted. */
export interface Load {
  readonly block: Block
  readonly pick: (entries: Entry[]) => Entry[]
  readonly line?: Line
}

/** The number of a job's due blocks that are loaded together. */
const maxDueBlocks = 4
/** The number of a line's blocks that are read together if their ids overlap. */
const maxMergedBlocks = 8

export class Unpacker {
  /** When each worker's profile was first seen. */
  readonly #joinedMs = new WeakMap<object, number>()
  readonly #ports: UnpackerPorts

  constructor(ports: UnpackerPorts) {
    this.#ports = ports
  }

  /** Returns what the job needs now. */
  plan(job: Job, head: Head): Load[] {
    const { host, failures } = this.#ports
    const own = host.state.blocks.byJob.get(job)
    if (own === undefined || !job.backlog?.evictedCount) return []
    const isReadable = (block: Block): boolean => !failures.blocks.has(block)
    const hasRoom = hasRoomToUnpack(host.state, host.limits, job)
    if (host.limits.evictAfterMs === 0 && hasRoom) {
      const [block] = own.filter(isReadable, true)
      return block ? [{ block, pick: (entries) => entries }] : []
    }
    const loads = [
      ...this.#planLines(job, head, hasRoom),
      ...(hasRoom ? [...this.#planDue(job), ...this.#planUnreadable(job)] : []),
    ]
    const dead = job.backlog.deadCount === 0 && own.others.get('dead')?.values().find(isReadable)
    return dead ? [...loads, { block: dead, pick: (entries) => entries.slice(0, 1) }] : loads
  }

  /** Returns whether anything has changed. Throws what the table and the journal throw. */
  async load(load: Load): Promise<boolean> {
    try {
      await this.unpack(load)
      return true
    } catch (error) {
      if (!isRowError(error)) throw error
      return this.#ports.failures.blocks.has(load.block)
    }
  }

  /** Like {@link load}, but it also throws if the row is missing or damaged. */
  async unpack({ block, pick, line }: Load): Promise<void> {
    const { host, rows, countLoads } = this.#ports
    const entries = await rows.read(block)
    if (entries.length === 0 || isEndedKind(block.kind)) return
    const picked = new Set(pick(entries))
    const times = isTimedKind(block.kind)
      ? entries.filter((one) => !picked.has(one)).map(({ at }) => at)
      : []
    const lastId = [...picked].at(-1)?.id ?? 0
    const firings = Array.from(picked, ({ bytes }) => bytes)
    const at = times.length === 0 ? 0 : Math.min(...times)
    const isLate = block.kind === 'queued' && !activatesInOrder(block.job)
    if (line !== undefined && isLate) {
      line.loadedUpTo = Math.max(line.loadedUpTo, lastId)
      line.isUnpackingLate = true
    }
    try {
      countLoads(await host.writer.submit('unpack', { write: block.write, at, firings }))
    } finally {
      if (line !== undefined && isLate) {
        line.isUnpackingLate = false
        line.lateFiring = host.state.firings.get(lastId) ?? line.lateFiring
      }
    }
  }

  #planLines(job: Job, head: Head, hasRoom: boolean): Load[] {
    const { host, lines } = this.#ports
    const names = [...host.state.blocks.of(job).lines.keys()]
    if (names.length === 0) return []
    for (const name of activatesInOrder(job) ? [''] : names) lines.lineOf(job, name)
    const waiting = job.backlog!.firings.values().filter((one) => isInLine(host, one))
    const byLine = Map.groupBy(waiting, (firing) => lines.nameOf(firing))
    const loads: Load[] = []
    for (const [name, line] of lines.byJob.get(job)!) {
      const blocks = lines.listFirstBlocks(job, name, maxMergedBlocks + 1)
      const [block] = blocks
      const end = lines.findHeadEnd(job, name)
      if (block === undefined || (activatesInOrder(job) && name !== '')) continue
      // It waits for older firings of another line, or for the late firing to start.
      if (block.firstId > end && (block.kind === 'ready' || !line.lateFiring)) continue
      const inHead = this.#listHead(name, byLine.get(name) ?? [], end)
      const count = this.#countWanted(block, line, inHead, head, hasRoom)
      if (count > 0) loads.push(...planMerge(blocks, line, count))
    }
    return loads
  }

  /** A limit key counts only a few times in a shared line, so that a slow one cannot fill its head. */
  #listHead(name: string, firings: readonly Firing[], end: number): Firing[] {
    const inHead = firings.filter(({ id }) => id < end)
    if (inHead[0]?.job.policy.limit === undefined) return inHead
    const byKey = Map.groupBy(inHead, (firing) => this.#ports.lines.ownNameOf(firing))
    return byKey.get(name) ?? [...byKey.values()].flatMap((ones) => ones.slice(0, minKeyCount))
  }

  /** A job that cannot run keeps one small firing in memory, which shows operators why it waits. */
  #countWanted(block: Block, line: Line, inHead: Firing[], head: Head, hasRoom: boolean): number {
    const { host, tuning } = this.#ports
    const { state, limits } = host
    // A line that moves quickly gets more than its share.
    line.headCount = Math.max(head.count, Math.min(4 * line.startCount, tuning.maxWokenCount))
    line.startCount = 0
    const sizeBytes = inHead.reduce((sum, firing) => sum + sizeOfFiring(firing), 0)
    const fittingCount = Math.floor(((head.sizeBytes - sizeBytes) * block.count) / block.sizeBytes)
    const count = Math.min(line.headCount - inHead.length, fittingCount)
    if (!isServed(host, block.job)) return Number(inHead.length === 0 && hasRoom && count > 0)
    const isLow = 2 * inHead.length <= line.headCount && 2 * sizeBytes <= head.sizeBytes
    if (hasRoom && isLow && count > 0) return count
    // Other lines may have taken the room, and must not stop this one.
    const { firings, deadCount } = block.job.backlog!
    const fits =
      5 * (firings.size - deadCount) < limits.maxOpen &&
      state.sizeBytes - state.deadBytes < limits.maxOpenBytes
    return inHead.length === 0 && fits ? Math.max(count, 1) : 0
  }

  /** A due block gives up what is due within some seconds, so that it is not read for each firing. */
  #planDue(job: Job): Load[] {
    const { host, tuning, failures } = this.#ports
    const { others } = host.state.blocks.of(job)
    const loads: Load[] = []
    for (const kind of ['retrying', 'deferred', 'revived'] as const) {
      const now = kind === 'retrying' ? host.steadyMs : host.now
      const isDue = (one: Block) => one.at <= now + tuning.leadMs && !failures.blocks.has(one)
      const due = [...(others.get(kind) ?? [])].filter(isDue)
      const until = kind === 'revived' ? Infinity : now + Math.max(tuning.minWaitMs, tuning.leadMs)
      const pick = (entries: Entry[]) => entries.filter(({ at }) => at <= until)
      due.sort((one, other) => one.at - other.at || one.firstId - other.firstId)
      for (const block of due.slice(0, maxDueBlocks)) loads.push({ block, pick })
    }
    return loads
  }

  /** Offers the firings that need newer code again whenever a worker has joined. */
  #planUnreadable(job: Job): Load[] {
    const { host, failures } = this.#ports
    const blocks = host.state.blocks.of(job).others.get('unreadable')
    if (blocks === undefined) return []
    const workers = host.roster.workersOf(job)
    const joinedMs = Math.max(
      ...workers.map(({ profile }) => this.#joinedMs.getOrInsert(profile!, host.steadyMs)),
    )
    const due = blocks.values().filter((one) => one.at < joinedMs && !failures.blocks.has(one))
    return Array.from(due.take(maxDueBlocks), (block) => ({ block, pick: (entries) => entries }))
  }
}

/**
 * Takes the `count` lowest ids of the first blocks of a line. More blocks overlap than are read
 * together only if firings with unrelated delays have piled up, whose order is then approximate.
 */
function planMerge(first: readonly Block[], line: Line, count: number): Load[] {
  const blocks = first.slice(0, maxMergedBlocks)
  const next = first[maxMergedBlocks]
  const overlapping = blocks.filter(({ firstId }) => firstId <= blocks[0]!.lastId)
  const ids = overlapping.flatMap(listIds).sort((one, other) => one - other)
  const lastId = Math.min(ids[Math.min(count, ids.length) - 1]!, blocks[0]!.lastId)
  if (next !== undefined && next.firstId < lastId)
    line.loadedUpTo = Math.max(line.loadedUpTo, lastId)
  const pick = (entries: Entry[]) => entries.filter(({ id }) => id <= lastId)
  return overlapping
    .filter(({ firstId }) => firstId <= lastId)
    .map((block) => ({ block, line, pick }))
}
