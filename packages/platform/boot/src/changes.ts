/**
 * The change log records operator actions. An entry is written before a change begins, so that it
 * survives a crash during the change, and is completed when the change has ended.
 *
 *     begin ─► underWay ─┬─► done
 *                        ├─► refused
 *                        └─► lost      the process ended in between, or the end has no record
 */
import type { AppendOptions, Replica } from '@settee/journal/internal'
import { messageOf, processLogger, type Clock, type Logger } from '@settee/kit/internal'
import type { Chain, ChainExport, Change } from './api.ts'
import { formatHead, seal } from './change-chain.ts'
import type { ChangeEntry, ChangeMachine, StoredChange } from './change-machine.ts'

/** What is recorded when a change begins. */
export type ChangeStart = Pick<Change, 'by' | 'why' | 'module' | 'method' | 'request' | 'message'>

/** What is recorded when a change ends. */
export type ChangeEnd = ChangeEffect & {
  readonly outcome: 'done' | 'refused'
  readonly refusal: string
}

type ChangeEffect = Pick<Change, 'before' | 'after' | 'undo' | 'message'>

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
  /** Returns up to `limit` changes, newest first. */
  list(limit: number): readonly Change[]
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
    try {
      // Uses the reserved space, so that a change that has begun can end on a full disk.
      const head = await append({ kind: 'end', id, end: toStored(end) }, { reserve: true })
      log().info(`change ${id} is ${end.outcome}; the latest hash of the change log is ${head}`)
    } catch (cause) {
      const summary = `change ${id} was ${end.outcome}, but is shown as lost`
      log().warn(new Error(`${summary}: ${messageOf(cause)}`, { cause }))
    }
  }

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
        await finish(id, { ...end, outcome: 'refused', refusal })
        throw error
      } finally {
        runningIds.delete(id)
      }
    },
    list: (limit) =>
      [...machine.changes.values()]
        .slice(-limit)
        .toReversed()
        .map((stored) => fromStored(stored, runningIds.has(stored.id))),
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

function fromStored({ sentence, outcome, ...fields }: StoredChange, isRunning: boolean): Change {
  const isLost = outcome === 'underWay' && !isRunning
  return { ...fields, message: sentence, outcome: isLost ? 'lost' : outcome }
}
