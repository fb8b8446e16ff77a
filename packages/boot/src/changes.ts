/**
 * The record of what people change by hand: written before a change begins, so that one during which
 * the process dies is not forgotten, and completed when it has ended.
 *
 *     begin ─► underWay ─┬─► done
 *                        ├─► refused
 *                        └─► lost      the process ended in between, or the end has no record
 */
import type { Replica, StateMachine } from '@settee/journal'
import { messageOf, processLogger, type Clock, type Say } from '@settee/kit'
import type { Change } from './api.ts'
import { JsonCommands } from './json-commands.ts'

/** A change that begins. */
export type ChangeStart = Pick<Change, 'by' | 'why' | 'module' | 'method' | 'request' | 'sentence'>

/** How a change has ended. */
export type ChangeEnd = Pick<Change, 'sentence' | 'before' | 'after' | 'refusal' | 'undo'> & {
  readonly outcome: 'done' | 'refused'
}

/** Where changes by hand are recorded. */
export interface ChangeLog {
  /** Records a change around `work`, which says what it has done. Rejects as `work` does. */
  record<Result>(
    change: ChangeStart,
    work: () => Promise<{
      readonly result: Result
      readonly end: Omit<ChangeEnd, 'outcome' | 'refusal'>
    }>,
  ): Promise<Result>
  /** The newest first. */
  list(limit: number): readonly Change[]
  /** Grows with each change. */
  readonly version: number
}

type ChangeCommand =
  | { readonly kind: 'begin'; readonly at: number; readonly start: ChangeStart }
  | { readonly kind: 'end'; readonly id: number; readonly end: ChangeEnd }

/** How many changes are remembered. */
const maxChanges = 10_000

/** The record as a state machine; `apply` gives the id of the change. */
export class ChangeMachine
  extends JsonCommands<ChangeCommand>
  implements StateMachine<ChangeCommand, number>
{
  readonly changes = new Map<number, Change>()
  #lastId = 0

  apply(command: ChangeCommand): number {
    if (command.kind === 'end') {
      const change = this.changes.get(command.id)
      if (change !== undefined) this.changes.set(command.id, { ...change, ...command.end })
      return command.id
    }
    const id = ++this.#lastId
    const open = { before: '', after: '', outcome: 'underWay', refusal: '', undo: null } as const
    this.changes.set(id, { id, at: command.at, ...command.start, ...open })
    this.changes.delete(id - maxChanges)
    return id
  }
  snapshot(): Uint8Array {
    return Buffer.from(JSON.stringify([this.#lastId, ...this.changes.values()]))
  }
  restore(bytes: Uint8Array): void {
    const [lastId, ...changes] = JSON.parse(Buffer.from(bytes).toString()) as [number, ...Change[]]
    this.#lastId = lastId
    this.changes.clear()
    for (const change of changes) this.changes.set(change.id, change)
  }
}

/**
 * @param machine the one behind `replica`.
 * @param warn told of a change whose record fails.
 */
export function createChangeLog(
  machine: ChangeMachine,
  replica: Replica<ChangeCommand, number>,
  clock: Clock,
  warn: Say = processLogger.warn,
): ChangeLog {
  const running = new Set<number>()

  /** Never rejects: what has happened has, whether that can be recorded or not. */
  async function finish(id: number, end: ChangeEnd): Promise<void> {
    try {
      // On a full disk there is space left for what has begun.
      await replica.proposeAsync({ kind: 'end', id, end }, { reserve: true })
    } catch (cause) {
      const what = `change ${id} was ${end.outcome}, but is shown as lost`
      warn(new Error(`${what}: ${messageOf(cause)}`, { cause }))
    }
  }

  return {
    async record(start, work) {
      const id = await replica.proposeAsync({ kind: 'begin', at: clock.now(), start })
      running.add(id)
      try {
        const { result, end } = await work()
        await finish(id, { ...end, outcome: 'done', refusal: '' })
        return result
      } catch (error) {
        const refusal = messageOf(error)
        const end = { sentence: start.sentence, before: '', after: '', undo: null }
        await finish(id, { ...end, outcome: 'refused', refusal })
        throw error
      } finally {
        running.delete(id)
      }
    },
    list: (limit) =>
      [...machine.changes.values()]
        .slice(-limit)
        .toReversed()
        .map((change) =>
          change.outcome === 'underWay' && !running.has(change.id)
            ? { ...change, outcome: 'lost' }
            : change,
        ),
    get version() {
      return replica.stats().appliedIndex
    },
  }
}
