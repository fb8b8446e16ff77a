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
  /** Returns the id of a module's newest change that was not refused, or 0. @internal */
  lastIdOf(module: string): number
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

/**
 * @param machine the state machine that `replica` replicates.
 * @param log returns the logger that reports each new head of the chain, and each change whose end
 *   cannot be recorded.
 */
export function createChangeLog(
  machine: ChangeMachine,
  replica: Replica<string, void>,
  clock: Clock,
  log: () => Logger = () => processLogger,
): ChangeLog {
  const runningIds = new Set<number>()
  /**
   * The newest link that is not durable yet. The next link is chained to it without waiting, so
   * that both can share a flush.
   */
  let pendingLink: (ReturnType<typeof seal> & { readonly lastId: number }) | undefined
  const lastId = (): number => (pendingLink ?? machine).lastId

  function append(entry: ChangeEntry, options?: AppendOptions): Promise<string> {
    const link = {
      ...seal(pendingLink ?? machine.head, entry),
      lastId: Math.max(lastId(), entry.id),
    }
    return new Promise((resolve, reject) => {
      let isSettled = false
      const done = (error: Error | undefined): void => {
        isSettled = true
        if (pendingLink === link) pendingLink = undefined
        if (error === undefined) resolve(formatHead(link))
        else reject(error)
      }
      // A replica either refuses a link synchronously, or fails all pending links together.
      replica.propose(link.line, done, options)
      if (!isSettled) pendingLink = link
    })
  }

  /** Never rejects, because the change has taken effect even if it cannot be recorded. */
  async function finish(id: number, end: ChangeEnd): Promise<void> {
    const outcome = end.pending === undefined ? end.outcome : 'underWay'
    try {
      // Uses the reserved space, so that a change that has begun can end on a full disk.
      const head = await append(
        { kind: 'end', id, end: { ...toStored(end), outcome } },
        { reserve: true },
      )
      log().info(
        `change ${id} is ${end.pending ? 'pending' : end.outcome}; the latest hash of the change log is ${head}`,
      )
    } catch (cause) {
      const summary = `change ${id} was ${end.outcome}, but is shown as lost`
      log().warn(new Error(`${summary}: ${messageOf(cause)}`, { cause }))
    }
  }

  const show = (stored: StoredChange): Change => fromStored(stored, runningIds.has(stored.id))

  return {
    async record(start, work) {
      const id = lastId() + 1
      await append({ kind: 'begin', id, at: clock.now(), start: toStored(start) })
      runningIds.add(id)
      try {
        const { result, end } = await work()
        await finish(id, { ...end, outcome: 'done', refusal: '' })
        return result
      } catch (error) {
        const refusal = messageOf(error)
        const end = { message: start.message, before: '', after: '', undo: null }
        const outcome = isSetteeError(error, 'SETTEE_HTTP_UNANSWERED') ? 'lost' : 'refused'
        await finish(id, { ...end, outcome, refusal })
        throw error
      } finally {
        runningIds.delete(id)
      }
    },
    list: (limit, before = Infinity) =>
      [...machine.changes.values()]
        .filter(({ id }) => id < before)
        .slice(-limit)
        .toReversed()
        .map(show),
    findByRequestId(requestId) {
      const stored = [...machine.changes.values()].findLast((one) => one.requestId === requestId)
      return stored && show(stored)
    },
    lastIdOf: (module) => machine.lastIdByModule.get(module) ?? 0,
    listPending: () =>
      Array.from(machine.pendingIds, (id) => {
        const stored = machine.changes.get(id)!
        return { ...stored.pending!, change: show(stored) }
      }),
    async settle(id, outcome) {
      const hasFailedLater =
        outcome.outcome === 'failed' && machine.changes.get(id)?.outcome === 'done'
      if (!(machine.pendingIds.has(id) || hasFailedLater) || runningIds.has(id)) return
      runningIds.add(id)
      try {
        const head = await append({ kind: 'end', id, end: toStoredOutcome(outcome) })
        log().info(
          `change ${id} is ${outcome.outcome}; the latest hash of the change log is ${head}`,
        )
      } finally {
        runningIds.delete(id)
      }
    },
    get chain() {
      return machine.chain
    },
    export: () => machine.export(),
    get version() {
      return replica.stats().appliedIndex
    },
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
