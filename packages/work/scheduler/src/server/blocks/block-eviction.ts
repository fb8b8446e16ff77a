/**
 * Keeps the waiting, dead and ended firings of ordinary jobs in blocks. Only the leader does this. One
 * loop packs and another one unpacks, so that neither a producer nor a worker waits for the other.
 */
import { isSetteeError } from '@settee/kit/internal'
import { isEndedKind, isLineKind, maxBlockCount } from '../../core/blocks/block.ts'
import { canExpire } from '../../core/blocks/outcomes.ts'
import { defaultIdRetentionMs, defaultMaxEndedBytes } from '../../core/limits.ts'
import { hasMemoryPressure, hasRoomInTable } from '../../core/limits.ts'
import type { Block, Firing, Job, ShardRun } from '../../core/state.ts'
import { jobError } from '../../errors.ts'
import { parseJobName } from '../../protocol/job-name.ts'
import { isRowError } from '../eviction/failures.ts'
import { BlockFinder } from './block-finder.ts'
import { blockKeyOf, BlockRows } from './block-rows.ts'
import { Candidates, sizeHead, type Group, type Head } from './candidates.ts'
import { Lines } from './lines.ts'
import { maxBlockBytes, Packer, type PackerPorts } from './packer.ts'
import { Unpacker } from './unpacker.ts'

export interface BlockPorts extends Omit<PackerPorts, 'rows'> {
  readonly hasStore: boolean
  readonly countLoads: (count: number) => void
  /** Gives the runs of a firing to the dispatcher. */
  readonly onLoaded: (firing: Firing) => void
}

/** How many outcomes memory keeps without a table. With one, that many start a write of all. */
const usualRoom = { maxCount: 10_000, maxBytes: 2 ** 25 }
const maxLoadBytes = 2 ** 23
const retryPauseMs = 2000

export class BlockEviction {
  readonly finder: BlockFinder
  readonly lines: Lines
  readonly #ports: BlockPorts
  readonly #rows: BlockRows
  readonly #candidates: Candidates
  readonly #packer: Packer
  readonly #unpacker: Unpacker
  readonly #packing = new Loop(() => this.#pack())
  readonly #unpacking = new Loop(() => this.#unpack())
  /** The jobs that may need firings from their blocks. */
  readonly #wanting = new Set<Job>()
  /** The firings up to `id` have been idle for long enough at `dueMs`. */
  #idle = { id: 0, dueMs: 0 }
  /** What was in memory after the last search for candidates. */
  #searched = { count: 0, sizeBytes: 0 }
  /** The number of jobs that had firings in memory at that search. */
  #busyJobCount = 1
  /** Whether an ordinary job has had a firing. */
  #isNeeded = false
  #isRoomPending = false
  #isExpiring = false

  constructor(ports: BlockPorts) {
    this.#ports = ports
    const rows = (this.#rows = new BlockRows(ports))
    const lines = (this.lines = new Lines(ports.host, ports.failures))
    this.finder = new BlockFinder(ports.host.state, rows)
    this.#candidates = new Candidates(ports, lines)
    this.#packer = new Packer({ ...ports, rows })
    this.#unpacker = new Unpacker({ ...ports, rows, lines })
  }

  /** Whether firings move into blocks. */
  get isPacking(): boolean {
    const { host, hasStore } = this.#ports
    return hasStore && Boolean(host.limits.evictAfterMs) && host.state.blocks.room !== undefined
  }

  /** Call this before the dispatcher sees a run. */
  start(): void {
    for (const [job, { lines }] of this.#ports.host.state.blocks.byJob)
      for (const name of lines.keys()) this.lines.lineOf(job, name)
  }

  sweep(): void {
    const { host, failures } = this.#ports
    const { state, steadyMs } = host
    if (state.blocks.room !== undefined || this.#isNeeded) this.#updateRoom()
    if (state.blocks.room === undefined) return
    for (const job of state.blocks.openCount > 0 ? state.blocks.byJob.keys() : [])
      if (job.backlog?.evictedCount) this.#wanting.add(job)
    for (const job of this.lines.byJob.keys()) this.#wanting.add(job)
    for (const [block, { triedMs }] of failures.blocks.entries().take(maxBlockCount))
      if (isEndedKind(block.kind)) failures.blocks.delete(block)
      else if (triedMs <= steadyMs - retryPauseMs) this.#rows.read(block).catch(() => {})
    this.#searched = { count: -Infinity, sizeBytes: 0 }
    this.#unpacking.resume()
    this.#packing.resume()
    void this.#expire()
  }

  /**
   * Call this before a firing is enqueued. If there is a shortage, it throws SETTEE_JOB_BUSY while
   * packing is about to end it, and SETTEE_JOB_FULL otherwise.
   */
  admit(job: string, cause: Firing['cause'], shortage: string): void {
    const { state } = this.#ports.host
    if (state.blocks.room === undefined && !parseJobName(job).isDurable) this.#updateRoom()
    if (this.lines.crowded.size > 0 || this.#hasGrown()) this.#packing.run()
    if (shortage === '') return
    // The due firings of operators stay in memory.
    if (cause === 'call' && this.canMakeRoom(job))
      throw jobError('SETTEE_JOB_BUSY', `${shortage}, and they are still being moved to the table`)
    const remedy = 'add workers, cancel firings, or raise --job.max-open and --job.max-open-size'
    throw jobError('SETTEE_JOB_FULL', `${shortage}; ${remedy}`)
  }

  /** Whether a shortage of the job ends by itself. */
  canMakeRoom(job: string): boolean {
    const { state, limits } = this.#ports.host
    return this.isPacking && !parseJobName(job).isDurable && hasRoomInTable(state, limits)
  }

  /** Like `Eviction.note`, for an ordinary job. */
  noteFiring(): void {
    this.#isNeeded = true
    const { outcomes, outcomeBytes } = this.#ports.host.state.blocks
    const isDue = outcomes.size % maxBlockCount === 0 || outcomeBytes > 4 * maxBlockBytes
    if ((isDue && outcomes.size > 0) || this.#hasGrown()) this.#packing.run()
  }

  /** Call this when a run has started, or no longer waits. */
  noteRun({ firing, phase }: ShardRun): void {
    const lines = this.lines.byJob.size === 0 ? undefined : this.lines.byJob.get(firing.job)
    const line = phase === 'leased' ? lines?.get(this.lines.nameOf(firing)) : undefined
    if (line === undefined) return
    const isLarge = firing.payload.length * line.headCount > maxLoadBytes
    if (4 * ++line.startCount >= line.headCount || isLarge || firing === line.lateFiring)
      this.noteJob(firing.job)
  }

  /** Call this when the job or its blocks have changed. */
  noteJob(job: Job): void {
    if (!job.backlog?.evictedCount && !this.lines.byJob.has(job)) return
    this.#wanting.add(job)
    this.#unpacking.run()
  }

  noteRemoved(block: Block): void {
    this.#rows.forget(block)
    this.#ports.failures.blocks.delete(block)
    this.#ports.collector.dropKey(blockKeyOf(block))
  }

  /** Like `Eviction.recallById`. */
  recall(job: Job, id: number, holdMs: number): Promise<void> | undefined {
    const firing = this.#ports.host.state.firings.get(id)
    const block = firing ? undefined : this.finder.findBlock(job, id, true)
    const step = block
      ? this.#unpacker.unpack({ block, pick: (all) => all.filter((one) => one.id === id) })
      : firing && this.#packer.hold(firing, holdMs)
    return step?.then(() => this.recall(job, id, holdMs))
  }

  /** Cancels all firings of the block that has this one, if its row is lost. Returns their number. */
  async giveUp(block: Block): Promise<number> {
    try {
      await this.#rows.read(block)
      return 0
    } catch (error) {
      if (!isRowError(error)) throw error
      return this.#ports.host.writer.submit('dropBlock', { write: block.write })
    }
  }

  /** With a table, the outcomes that wait for it may use the room of open firings once more. */
  #updateRoom(): void {
    const { host, hasStore } = this.#ports
    const { state, limits, writer } = host
    const room =
      hasStore && limits.evictAfterMs
        ? { maxCount: Math.ceil(limits.maxOpen / 2), maxBytes: limits.maxOpenBytes }
        : usualRoom
    const { maxCount, maxBytes } = state.blocks.room ?? {}
    if (maxCount === room.maxCount && maxBytes === room.maxBytes) return
    if (this.#isRoomPending || !host.hasFormatVersion(6)) return
    this.#isRoomPending = true
    const settle = (): void => void (this.#isRoomPending = false)
    writer.submit('useBlocks', room).then(settle, settle)
  }

  async #expire(): Promise<void> {
    const { host, hasStore } = this.#ports
    const { idRetentionMs = defaultIdRetentionMs, maxEndedBytes = defaultMaxEndedBytes } =
      host.limits
    const before = Math.max(Math.floor(host.now - idRetentionMs), 0)
    const content = { before, maxBytes: hasStore ? maxEndedBytes : 0 }
    if (this.#isExpiring || !canExpire(host.state, content)) return
    this.#isExpiring = true
    await host.writer.submit('expire', content).catch(() => {})
    this.#isExpiring = false
  }

  /** A search for candidates reads every firing in memory, so it waits for enough new ones. */
  #hasGrown(): boolean {
    const { state, limits } = this.#ports.host
    if (!hasMemoryPressure(state, limits)) return false
    const { count, sizeBytes } = this.#searched
    if (64 * (state.firings.size - count) >= limits.maxOpen) return true
    return 32 * (state.sizeBytes - sizeBytes) >= limits.maxOpenBytes
  }

  #sizeHead(): Head {
    const lineCount = this.lines.byJob.values().reduce((sum, { size }) => sum + size, 0)
    return sizeHead(this.#ports, Math.max(lineCount, this.#busyJobCount))
  }

  /** Returns whether to run again. */
  async #pack(): Promise<boolean> {
    const { host, isRunning, failures } = this.#ports
    const { state, limits, steadyMs } = host
    if (!this.isPacking) this.lines.crowded.clear()
    if (!isRunning() || !this.isPacking || host.writer.refusal !== undefined) return false
    const isIdleRound = steadyMs >= this.#idle.dueMs
    const isUrgent = this.#hasGrown()
    const open = this.#listOpen(isUrgent, isIdleRound)
    const groups = [...open, ...this.#listEnded(isIdleRound)]
    const waiting = open.filter(({ kind }) => isLineKind(kind))
    for (const { job, line: name, firings } of waiting) {
      const line = this.lines.lineOf(job, name)
      line.packingFrom = Math.min(line.packingFrom, firings[0]!.id)
      line.loadedUpTo = Math.min(line.loadedUpTo, firings[0]!.id - 1)
    }
    const packedCount = open.reduce((sum, { firings }) => sum + firings.length, 0)
    if (isUrgent)
      this.#searched = { count: state.firings.size - packedCount, sizeBytes: state.sizeBytes }
    const idle = { id: state.lastFiringId, dueMs: steadyMs + limits.evictAfterMs! }
    try {
      await this.#packer.pack(groups)
    } finally {
      for (const { job, line } of waiting) this.lines.lineOf(job, line).packingFrom = Infinity
      for (const { job } of waiting) this.noteJob(job)
    }
    failures.forgetOutage('write')
    if (isIdleRound) this.#idle = idle
    if (packedCount > 0) this.#searched.sizeBytes = 0
    return groups.length > 0 && !isIdleRound
  }

  #listOpen(isUrgent: boolean, isIdleRound: boolean): Group[] {
    const { state, limits } = this.#ports.host
    const crowded = new Set(this.lines.crowded)
    this.lines.crowded.clear()
    const isForAll = isUrgent || isIdleRound
    if ((!isForAll && crowded.size === 0) || !hasRoomInTable(state, limits)) return []
    const jobs = new Set(crowded)
    for (const { job } of isForAll ? state.firings.values() : []) jobs.add(job)
    if (isForAll) this.#busyJobCount = Math.max(jobs.size, 1)
    const head = this.#sizeHead()
    const lastIdOf = (job: Job): number => (isUrgent || crowded.has(job) ? Infinity : this.#idle.id)
    const ordinary = [...jobs].filter(({ name }) => !parseJobName(name).isDurable)
    return ordinary.flatMap((job) =>
      this.#candidates.list(job, head, lastIdOf(job), this.#packer.mayPack),
    )
  }

  /** Waits until a job has enough outcomes for a block, unless they are many in all, or old. */
  #listEnded(isIdleRound: boolean): Group[] {
    const { outcomes, outcomeBytes, byJob, room } = this.#ports.host.state.blocks
    const isCrowded = outcomes.size >= Math.min(usualRoom.maxCount, room!.maxCount / 4)
    const takesAll = isCrowded || outcomeBytes > Math.min(4 * maxBlockBytes, room!.maxBytes / 4)
    if (!takesAll && !isIdleRound && outcomes.size < maxBlockCount) return []
    const jobs = new Set(outcomes.values().map(({ job }) => job))
    return [...jobs].flatMap((job) =>
      (['succeeded', 'cancelled'] as const).flatMap((kind) => {
        const firings = [...byJob.get(job)!.outcomes[kind]]
        const isOld = isIdleRound && (firings[0]?.id ?? Infinity) <= this.#idle.id
        const count =
          takesAll || isOld ? Infinity : firings.length - (firings.length % maxBlockCount)
        const taken = firings.slice(0, count)
        return taken.length === 0 ? [] : { job, kind, line: '', firings: taken }
      }),
    )
  }

  /** Returns whether to run again. */
  async #unpack(): Promise<boolean> {
    const { host, isRunning, onLoaded } = this.#ports
    if (!isRunning() || host.writer.refusal !== undefined) return false
    const head = this.#sizeHead()
    const loads: Promise<unknown>[] = []
    let sizeBytes = 0
    for (const job of this.#wanting) {
      if (sizeBytes >= maxLoadBytes) break
      this.#wanting.delete(job)
      this.lines.release(job, onLoaded)
      for (const load of this.#unpacker.plan(job, head)) {
        if (sizeBytes >= maxLoadBytes) break
        sizeBytes += load.block.sizeBytes
        loads.push(this.#unpacker.load(load).then(() => this.#wanting.add(job)))
      }
    }
    const failure = (await Promise.allSettled(loads)).find((one) => one.status === 'rejected')
    if (failure !== undefined) throw failure.reason
    if (this.#hasGrown()) this.#packing.run()
    return this.#wanting.size > 0
  }
}

/** Repeats a step while it has work, and never runs it twice at once or within a command. */
class Loop {
  readonly #step: () => Promise<boolean>
  #state: 'idle' | 'busy' | 'again' | 'failed' = 'idle'

  constructor(step: () => Promise<boolean>) {
    this.#step = step
  }

  /** Does nothing after a failure of the table or the journal. */
  run(): void {
    if (this.#state === 'idle') queueMicrotask(() => void this.#repeat())
    if (this.#state !== 'failed') this.#state = 'again'
  }

  /** Like {@link run}, also after a failure. */
  resume(): void {
    if (this.#state === 'failed') this.#state = 'idle'
    this.run()
  }

  async #repeat(): Promise<void> {
    try {
      while (this.#state === 'again') {
        this.#state = 'busy'
        if (await this.#step()) this.#state = 'again'
      }
      this.#state = 'idle'
    } catch (error) {
      this.#state = 'failed'
      if (!isSetteeError(error)) throw error
    }
  }
}
