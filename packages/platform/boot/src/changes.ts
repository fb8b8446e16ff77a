/**
 * The change log records operator actions. An entry is written before a change begins, so that it
 * survives a crash during the change, and is completed when the change has ended.
 *
 *     begin ─► underWay ─┬─► done
 *                        ├─► pending ─► done, failed or lost
 *                        ├─► refused
 *                        └─► lost      the process ended in between, or the end has no record
 */
import type { AppendOptions, Replica } from '@settee/journal/internal'
import {
  isSetteeError,
  messageOf,
  processLogger,
  type Clock,
  type Logger,
} from '@settee/kit/internal'
import type { Chain, ChainExport, Change } from './api.ts'
import { formatHead, seal } from './change-chain.ts'
import type { ChangeEntry, ChangeMachine, Pending, StoredChange } from './change-machine.ts'

/** What is recorded when a change begins. */
export type ChangeStart = Pick<
  Change,
  'by' | 'why' | 'module' | 'method' | 'request' | 'message' | 'requestId'
>

/** What is recorded when a change ends. */
export type ChangeEnd = ChangeEffect & {
  readonly outcome: 'done' | 'refused' | 'lost'
  readonly refusal: string
}

/** What a change has done. */
export type ChangeEffect = Pick<Change, 'before' | 'after' | 'undo' | 'message'> & {
  /** @internal */
  readonly pending?: Pending
}

/** The end of a pending change. Its message stays unless a new one is given. */
export type Outcome = Partial<Pick<Change, 'message' | 'before' | 'after'>> &
  (
    | { readonly outcome: 'done' }
    /** `lost` is for a subject whose state no longer shows what has happened. */
    | { readonly outcome: 'failed' | 'lost'; readonly refusal: string }
  )

/** Records the actions of operators. */
export interface ChangeLog {
  /**
   * Records the start of a change, runs `work`, and records the effect that it returns. Rejects if
   * `work` does.
   */
  record<Result>(
    change: ChangeStart,
    work: () => Promise<{
      readonly result: Result
      readonly end: ChangeEffect
    }>,
  ): Promise<Result>
  /** Returns up to `limit` changes whose id is below `before`, newest first. */
  list(limit: number, before?: number): readonly Change[]
  /** Returns the newest change with this request id. @internal */
  findByRequestId(requestId: string): Change | undefined
  /** @internal */
  listPending(): readonly (Pending & { readonly change: Change })[]
  /** Records the outcome of a pending change, or the later failure of one that was done. @internal */
  settle(id: number, outcome: Outcome): Promise<void>
  /** The status of the hash chain. The start and the end of a change are one link each. */
  readonly chain: Chain
  export(): ChainExport
  /** Increases with each change. */
  readonly version: number
}

export class ReplicatedChangeLog implements ChangeLog {
  readonly #machine: ChangeMachine
  readonly #replica: Replica<string, void>
  readonly #clock: Clock
  readonly #log: () => Logger
  readonly #runningIds = new Set<number>()
  /**
   * The newest link that is not durable yet. The next link is chained to it without waiting, so
   * that both can share a flush.
   */
  #pendingLink: (ReturnType<typeof seal> & { readonly lastId: number }) | undefined

  /**
   * @param machine the state machine that `replica` replicates.
   * @param log returns the logger that reports each new head of the chain, and each change whose
   *   end cannot be recorded.
   */
  constructor(
    machine: ChangeMachine,
    replica: Replica<string, void>,
    clock: Clock,
    log: () => Logger = () => processLogger,
  ) {
    this.#machine = machine
    this.#replica = replica
    this.#clock = clock
    this.#log = log
  }

  get chain(): Chain {
    return this.#machine.chain
  }

  get version(): number {
    return this.#replica.stats().appliedIndex
  }

  get #lastId(): number {
    return (this.#pendingLink ?? this.#machine).lastId
  }

  async record<Result>(
    start: ChangeStart,
    work: () => Promise<{ readonly result: Result; readonly end: ChangeEffect }>,
  ): Promise<Result> {
    const id = this.#lastId + 1
    await this.#append({ kind: 'begin', id, at: this.#clock.now(), start: toStored(start) })
    this.#runningIds.add(id)
    try {
      const { result, end } = await work()
      await this.#finish(id, { ...end, outcome: 'done', refusal: '' })
      return result
    } catch (error) {
      const end = { message: start.message, before: '', after: '', undo: null }
      const outcome = isSetteeError(error, 'SETTEE_HTTP_UNANSWERED') ? 'lost' : 'refused'
      await this.#finish(id, { ...end, outcome, refusal: messageOf(error) })
      throw error
    } finally {
      this.#runningIds.delete(id)
    }
  }

  list(limit: number, before = Infinity): readonly Change[] {
    const older = [...this.#machine.changes.values()].filter(({ id }) => id < before)
    return older.slice(-limit).toReversed().map(this.#show)
  }

  findByRequestId(requestId: string): Change | undefined {
    const stored = [...this.#machine.changes.values()].findLast(
      (one) => one.requestId === requestId,
    )
    return stored && this.#show(stored)
  }

  listPending(): ReturnType<ChangeLog['listPending']> {
    return Array.from(this.#machine.pendingIds, (id) => {
      const stored = this.#machine.changes.get(id)!
      return { ...stored.pending!, change: this.#show(stored) }
    })
  }

  async settle(id: number, outcome: Outcome): Promise<void> {
    const stored = this.#machine.changes.get(id)
    const hasFailedLater = outcome.outcome === 'failed' && stored?.outcome === 'done'
    if (!(stored?.pending || hasFailedLater) || this.#runningIds.has(id)) return
    this.#runningIds.add(id)
    try {
      await this.#appendEnd(id, outcome.outcome, toStoredOutcome(outcome))
    } finally {
      this.#runningIds.delete(id)
    }
  }

  export(): ChainExport {
    return this.#machine.export()
  }

  readonly #show = (stored: StoredChange): Change =>
    fromStored(stored, this.#runningIds.has(stored.id))

  /** Never rejects, because the change has taken effect even if it cannot be recorded. */
  async #finish(id: number, end: ChangeEnd): Promise<void> {
    const [shown, outcome] = end.pending
      ? (['pending', 'underWay'] as const)
      : [end.outcome, end.outcome]
    try {
      await this.#appendEnd(id, shown, { ...toStored(end), outcome })
    } catch (cause) {
      const summary = `change ${id} was ${shown}, but is shown as lost`
      this.#log().warn(new Error(`${summary}: ${messageOf(cause)}`, { cause }))
    }
  }

  /** Uses the reserved space, so that a change that has begun can end on a full disk. */
  async #appendEnd(
    id: number,
    outcome: Change['outcome'],
    end: Partial<StoredChange>,
  ): Promise<void> {
    const head = await this.#append({ kind: 'end', id, end }, { reserve: true })
    this.#log().info(`change ${id} is ${outcome}; the latest hash of the change log is ${head}`)
  }

  #append(entry: ChangeEntry, options?: AppendOptions): Promise<string> {
    const link = {
      ...seal(this.#pendingLink ?? this.#machine.head, entry),
      lastId: Math.max(this.#lastId, entry.id),
    }
    return new Promise((resolve, reject) => {
      let isSettled = false
      const done = (error: Error | undefined): void => {
        isSettled = true
        if (this.#pendingLink === link) this.#pendingLink = undefined
        if (error === undefined) resolve(formatHead(link))
        else reject(error)
      }
      // A replica either refuses a link synchronously, or fails all pending links together.
      this.#replica.propose(link.line, done, options)
      if (!isSettled) this.#pendingLink = link
    })
  }
}

/** The journal stores the description as `sentence`. */
function toStored<Fields extends Pick<Change, 'message'>>({ message, ...fields }: Fields) {
  return { ...fields, sentence: message }
}

/** A change that has not succeeded shows only the values that it is known to have written. */
function toStoredOutcome({ message, ...fields }: Outcome): Partial<StoredChange> {
  const { outcome } = fields
  return {
    ...(outcome !== 'done' && { before: '', after: '', undo: null }),
    ...fields,
    ...(message !== undefined && { sentence: message }),
    ...(outcome === 'failed' ? { outcome: 'refused', hasFailed: true } : { outcome }),
    pending: null,
  }
}

function fromStored(stored: StoredChange, isRunning: boolean): Change {
  const { sentence: message, pending, hasFailed, ...fields } = stored
  if (pending) return { ...fields, message, outcome: 'pending', undo: null }
  if (hasFailed) return { ...fields, message, outcome: 'failed' }
  const isLost = fields.outcome === 'underWay' && !isRunning
  return { ...fields, message, outcome: isLost ? 'lost' : fields.outcome }
}
