/** The part of the state that describes blocks, and the ended firings that are not in one yet. */
import { isEndedKind, isLineKind, statusOfKind, type BlockKind, type BlockOf } from './block.ts'

/** What one job has in blocks, or on the way there. */
export class JobBlocks<Job, Firing> {
  /** The blocks of each line by their first id. No list is empty. */
  readonly lines = new Map<string, BlockOf<Job>[]>()
  /** The other blocks by their kind, oldest first. No set is empty. */
  readonly others = new Map<BlockKind, Set<BlockOf<Job>>>()
  /** The number of firings in the blocks. */
  readonly counts = { deferred: 0, waiting: 0, dead: 0, succeeded: 0, cancelled: 0 }
  /** The job's share of `Blocks.outcomes`. */
  readonly outcomes = { succeeded: new Set<Firing>(), cancelled: new Set<Firing>() }

  filter(isWanted: (block: BlockOf<Job>) => boolean, isOpenOnly = false): BlockOf<Job>[] {
    const found: BlockOf<Job>[] = []
    for (const line of this.lines.values())
      for (const one of line) if (isWanted(one)) found.push(one)
    for (const [kind, blocks] of this.others)
      if (!isOpenOnly || !isEndedKind(kind))
        for (const one of blocks) if (isWanted(one)) found.push(one)
    return found
  }

  /** The lowest id that waits in any line, or Infinity. */
  get firstWaitingId(): number {
    return this.lines.values().reduce((id, [block]) => Math.min(id, block!.firstId), Infinity)
  }
}

/** In the budget for ended firings, a block counts at least this much, which bounds their memory. */
const minEndedBytes = 2 ** 15

export class Blocks<Job, Firing> {
  readonly byWrite = new Map<number, BlockOf<Job>>()
  readonly byJob = new Map<Job, JobBlocks<Job, Firing>>()
  /** The blocks of ended firings, oldest first. */
  readonly ended = new Set<BlockOf<Job>>()
  endedBytes = 0
  /** The number of open firings in blocks. */
  openCount = 0
  deadCount = 0
  /** The ended firings that are kept with their results and are in no block, oldest first. */
  readonly outcomes = new Map<number, Firing>()
  outcomeBytes = 0
  /** Beyond this, the oldest outcomes are dropped. It is undefined until blocks may be used. */
  room: { readonly maxCount: number; readonly maxBytes: number } | undefined

  /** Creates the entry on first use. It stays until the job is removed. */
  of(job: Job): JobBlocks<Job, Firing> {
    let own = this.byJob.get(job)
    if (own === undefined) this.byJob.set(job, (own = new JobBlocks()))
    return own
  }

  has(block: BlockOf<Job>): boolean {
    return this.byWrite.has(block.write)
  }

  /** To change a block, remove it and add it again. */
  add(block: BlockOf<Job>): void {
    const { lines, others } = this.of(block.job)
    this.byWrite.set(block.write, block)
    if (isLineKind(block.kind)) {
      const line = lines.getOrInsert(block.line, [])
      const isFirst = block.firstId < (line[0]?.firstId ?? 0)
      const at = isFirst ? 0 : line.findLastIndex(({ firstId }) => firstId < block.firstId) + 1
      line.splice(at, 0, block)
    } else others.getOrInsert(block.kind, new Set()).add(block)
    if (isEndedKind(block.kind)) this.ended.add(block)
    this.#count(block, 1)
  }

  remove(block: BlockOf<Job>): void {
    const { lines, others } = this.of(block.job)
    this.byWrite.delete(block.write)
    if (isLineKind(block.kind)) {
      const line = lines.get(block.line)!
      line.splice(line.indexOf(block), 1)
      if (line.length === 0) lines.delete(block.line)
    } else if (others.get(block.kind)!.size === 1) others.delete(block.kind)
    else others.get(block.kind)!.delete(block)
    this.ended.delete(block)
    this.#count(block, -1)
  }

  #count({ job, kind, count, sizeBytes }: BlockOf<Job>, sign: 1 | -1): void {
    this.of(job).counts[statusOfKind[kind]] += sign * count
    if (isEndedKind(kind)) this.endedBytes += sign * Math.max(sizeBytes, minEndedBytes)
    else this.openCount += sign * count
    if (kind === 'dead') this.deadCount += sign * count
  }
}
