/** Finds and lists the firings that are in blocks. A firing may move while a row is being read. */
import { hashName } from '@settee/kit/internal'
import { hasId, isEndedKind, listIds, mayHaveKey } from '../../core/blocks/block.ts'
import type { Block, Firing, Job, State } from '../../core/state.ts'
import { isRowError } from '../eviction/failures.ts'
import { toFiring, type BlockRows } from './block-rows.ts'

/** In characters. It exceeds what one response can hold. */
const maxPageLength = 2 ** 24

/** The methods that read rows return copies, and throw SETTEE_JOB_BUSY if a row cannot be read. */
export class BlockFinder {
  readonly #state: State
  readonly #rows: BlockRows

  constructor(state: State, rows: BlockRows) {
    this.#state = state
    this.#rows = rows
  }

  findBlock(job: Job, id: number, isOpenOnly = false): Block | undefined {
    const own = this.#state.blocks.byJob.get(job)
    return own?.filter((block) => hasId(block, id), isOpenOnly)[0]
  }

  /** Returns an open firing or a kept outcome of an ordinary job, from memory or from a block. */
  async findByNumber(job: Job, id: number): Promise<Firing | undefined> {
    const { firings, blocks } = this.#state
    const resident = firings.get(id) ?? blocks.outcomes.get(id)
    if (resident !== undefined) return resident.job === job ? resident : undefined
    const block = this.findBlock(job, id)
    if (block === undefined) return undefined
    const entry = (await this.#rows.read(block)).find((one) => one.id === id)
    return entry === undefined ? this.findByNumber(job, id) : toFiring(block, entry)
  }

  /**
   * Finds the open firing with this enqueue id, or else the last one that has ended. The result is
   * no promise if no row has to be read.
   *
   * @param unkeptAtMs if given, only open firings are found, and only those whose ids the kept ids
   *   may lack at this steady time.
   */
  findById(job: Job, key: string, unkeptAtMs?: number): Found {
    return this.#search(job, key, unkeptAtMs, new Set())
  }

  /** Returns the ids of the first `limit` firings of the wanted blocks that follow `after`. */
  listIds(job: Job, isWanted: (block: Block) => boolean, after: number, limit: number): number[] {
    const blocks =
      this.#state.blocks.byJob.get(job)?.filter((one) => one.lastId > after && isWanted(one)) ?? []
    let ids: number[] = []
    for (const block of blocks.sort((one, other) => one.firstId - other.firstId)) {
      if (ids.length >= limit && block.firstId > (ids.at(-1) ?? 0)) break
      ids.push(...listIds(block).filter((id) => id > after))
      ids = ids.sort((one, other) => one - other).slice(0, limit)
    }
    return ids
  }

  /**
   * Like {@link findByNumber}, with one read for each block, and without the results of copies. It
   * ends early if the payloads are large, and returns how many of the ids it has looked up.
   * @param isOverview leaves out the payloads of copies, and the firings whose rows are lost.
   */
  async findAll(
    job: Job,
    ids: readonly number[],
    isOverview = false,
  ): Promise<{ readonly firings: Firing[]; readonly count: number }> {
    const { firings, blocks } = this.#state
    const wanted = new Set(ids)
    const found = new Map<number, Firing | undefined>()
    let [count, length] = [0, 0]
    for (const id of ids) {
      if (length >= maxPageLength) break
      const isResident = firings.has(id) || blocks.outcomes.has(id)
      const block = isResident || found.has(id) ? undefined : this.findBlock(job, id)
      if (block !== undefined) await this.#copyInto(found, block, wanted, isOverview)
      if (!found.has(id)) found.set(id, await this.findByNumber(job, id))
      length += isOverview ? 0 : (found.get(id)?.payload.length ?? 0)
      count++
    }
    return { firings: ids.slice(0, count).flatMap((id) => found.get(id) ?? []), count }
  }

  async #copyInto(
    found: Map<number, Firing | undefined>,
    block: Block,
    wanted: ReadonlySet<number>,
    isOverview: boolean,
  ): Promise<void> {
    try {
      for (const entry of await this.#rows.read(block)) {
        if (!wanted.has(entry.id)) continue
        const copy = toFiring(block, entry)
        for (const run of copy.runs) run.result = ''
        if (isOverview) copy.payload = ''
        found.set(entry.id, copy)
      }
    } catch (error) {
      if (!isOverview || !isRowError(error)) throw error
      for (const lost of listIds(block)) found.set(lost, undefined)
    }
  }

  #search(job: Job, key: string, unkeptAtMs: number | undefined, searched: Set<Block>): Found {
    const resident = job.backlog?.findByKey(key)
    const own = this.#state.blocks.byJob.get(job)
    if (resident !== undefined || own === undefined) return resident
    const isOpenOnly = unkeptAtMs !== undefined
    if (isOpenOnly && !job.backlog?.evictedCount) return undefined
    const hash = hashName(key, new Int32Array(3))
    const mayHave = (one: Block): boolean =>
      one.keptUntilMs <= (unkeptAtMs ?? Infinity) &&
      mayHaveKey(one.filter, hash) &&
      !searched.has(one)
    const candidates = own.filter(mayHave, isOpenOnly)
    const open = candidates.find(({ kind }) => !isEndedKind(kind))
    if (open === undefined && !isOpenOnly) {
      const outcomes = [...own.outcomes.succeeded, ...own.outcomes.cancelled]
      const [ended] = outcomes
        .filter((one) => one.key === key)
        .sort((one, other) => other.id - one.id)
      if (ended !== undefined) return ended
    }
    const block = open ?? candidates.sort((one, other) => other.at - one.at)[0]
    if (block === undefined) return undefined
    return this.#rows.read(block).then((entries) => {
      const entry = entries.findLast((one) => one.key === key)
      return entry
        ? toFiring(block, entry)
        : this.#search(job, key, unkeptAtMs, searched.add(block))
    })
  }
}

type Found = Firing | Promise<Firing | undefined> | undefined
