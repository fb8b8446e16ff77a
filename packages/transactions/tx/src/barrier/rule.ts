/**
 * The barrier's state transitions, shared by all stores. Each key has a record, which changes
 * atomically with the work. Based on dtm's sub-transaction barrier and Seata's TCC fence.
 *
 *     none ─── do ───► done ─┬─ confirm ─► confirmed
 *       │                    └─ cancel ──► cancelled
 *       └── cancel, without its work ────► barred       an empty rollback; blocks a late try
 */
import { txError } from '../errors.ts'

/** A try is a `do`, a compensation a `cancel`. */
export type Phase = 'do' | 'confirm' | 'cancel'
export type State = 'none' | 'done' | 'confirmed' | 'cancelled' | 'barred'

interface Transition {
  /** The only state in which the work runs. */
  readonly from: State
  readonly to: State
  /** The state to write for a key that has no record. */
  readonly first: State
  /** States in which the work is skipped without an error. All other states refuse it. */
  readonly skipped: readonly State[]
}

export const transitions: Readonly<Record<Phase, Transition>> = {
  do: { from: 'none', to: 'done', first: 'done', skipped: ['done', 'confirmed'] },
  confirm: { from: 'done', to: 'confirmed', first: 'none', skipped: ['confirmed'] },
  cancel: {
    from: 'done',
    to: 'cancelled',
    first: 'barred',
    skipped: ['none', 'cancelled', 'barred'],
  },
}

/** Identifies a row of `tcc_fence_log`. */
export interface FenceKey {
  readonly xid: string
  readonly branchId: number | bigint
  readonly actionName: string
}

/** One call of a barrier. */
export interface BarrierCall {
  /** The idempotency key of the work, which is the same in all phases. */
  readonly key: string
  /** Distinguishes several calls with the same key. */
  readonly name?: string | undefined
  readonly phase: Phase
  /** Set if the record is in Seata's table. */
  readonly fence?: FenceKey | undefined
  /** Receives the column `attempt` of each record that the call writes or finds in `settee_barrier`. */
  readonly onRecord?: ((attempt: string) => void) | undefined
}

/** The work of a barrier as one statement, with the placeholders of its driver. */
export interface SqlStatement {
  readonly sql: string
  readonly values?: readonly unknown[] | undefined
}

/** A database that holds both the barrier records and the business data. */
export interface Store<Work> {
  readonly canFence: boolean
  /**
   * Runs the work and updates the record according to {@link transitions}. Returns the previous state.
   */
  pass(barrierCall: BarrierCall, work: Work): Promise<State>
  /** Absent in Redis. `write` is called by the work, with the work's connection. */
  readonly results?: {
    write(connection: unknown, barrierCall: BarrierCall, text: string): Promise<void>
    read(barrierCall: BarrierCall): Promise<string>
  }
  /** Deletes records older than `seconds`, and yields the size of each batch. */
  forget(seconds: number, batchCount: number): AsyncIterable<number>
}

/**
 * Whether a call that found the record in `previousState` has run its work.
 *
 * @throws SETTEE_TX_BARRIER_REFUSED.
 */
export function didRunWork({ key, name, phase }: BarrierCall, previousState: State): boolean {
  const { from, skipped } = transitions[phase]
  if (previousState === from || skipped.includes(previousState)) return previousState === from
  const reason =
    previousState === 'none'
      ? 'this store has no record of its try; if the confirm needs none, use step.idempotencyKey as its key'
      : `it was ${previousState === 'confirmed' ? previousState : 'cancelled'} before`
  throw txError('SETTEE_TX_BARRIER_REFUSED', `cannot ${phase} ${labelOf(key, name)}: ${reason}`)
}

/** A readable label, which is not necessarily unique. */
export function labelOf(key: string, name: string | undefined): string {
  return name === undefined ? key : `${key} - ${name}`
}
