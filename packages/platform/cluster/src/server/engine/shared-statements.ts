/**
 * Combines the calls that a node's journals in one database make in one turn of the event loop.
 * Each journal gets its own outcome:
 *
 *     the statement has served it                      ─► success
 *     it was skipped, or the server refused everything ─► the journal runs its own statement
 *     the outcome is unknown                           ─► in doubt, like all others in the statement
 */
import type { Answer, Row } from '../database/dialect.ts'
import { closedFailure, DatabaseFailure, toFailure } from '../database/failure.ts'
import type { Loan } from '../database/loan.ts'
import { journalTimeoutMs, type DatabaseOwner } from '../database/owner.ts'
import type { EngineConnection } from './connection.ts'
import { buildMysqlSql, buildPostgresSql, type SharedSqlKind } from './shared-sql.ts'

export type CallKind = Exclude<SharedSqlKind, 'findAppended'>

export interface Participant {
  readonly connection: EngineConnection
  /** The value of the column `cluster`. */
  readonly journal: string
  /** The journal's name in incidents. */
  readonly subject: string
}

interface Call extends PromiseWithResolvers<Row | undefined> {
  readonly participant: Participant
  /** The journal's own statement. Incidents treat both forms as one. */
  readonly text: string
  readonly values: readonly unknown[]
}

/** A larger batch would delay the others, and is worth a commit of its own. */
const maxBatchBytes = 256 * 1024
/** Each number of journals is another prepared statement. */
const maxJournals = 16
/** How long a write in flight holds back the next one. */
const maxHoldMs = 100
/** After the server has refused a shared statement, as an old release does. */
const pauseMs = 60_000

const instances = new WeakMap<DatabaseOwner, SharedStatements>()

export class SharedStatements {
  readonly #owner: DatabaseOwner
  readonly #participants = new Set<Participant>()
  readonly #texts = new Map<string, string>()
  /** The unsent calls, by journal. */
  readonly #queues: Record<CallKind, Map<string, Call>> = {
    renew: new Map(),
    append: new Map(),
    readLease: new Map(),
  }
  readonly #unanswered = new Set<Call>()
  /** The journals that will seal a batch when the next write can start. */
  readonly #waiting = new Map<Participant, () => void>()
  /** The connection of the next write. */
  #reserved: Loan | undefined
  /** The connection of the write that holds back the next one. */
  #writing: Loan | undefined
  #isFlushScheduled = false
  #pausedUntilMs = -Infinity

  static join(participant: Participant): SharedStatements {
    const { owner } = participant.connection
    const shared = instances.get(owner) ?? new SharedStatements(owner)
    instances.set(owner, shared)
    shared.#participants.add(participant)
    return shared
  }

  constructor(owner: DatabaseOwner) {
    this.#owner = owner
  }

  /** Rejects the journal's calls. A statement in flight goes on for the others. */
  leave(participant: Participant): void {
    this.#participants.delete(participant)
    for (const call of this.#unanswered)
      if (call.participant === participant) this.#fail(call, closedFailure())
  }

  /** Whether the journal's next call should be shared. */
  accepts({ connection }: Participant, batchBytes: number): boolean {
    if (this.#participants.size < 2 || batchBytes > maxBatchBytes) return false
    return connection.canShare && this.#owner.clock.monotonic() >= this.#pausedUntilMs
  }

  /** See `Engine.reserve`. While a write is in flight, the batches of all journals keep growing. */
  reserve(participant: Participant, onReady: () => void): boolean {
    if (this.#writing === undefined && this.#reserved === undefined) {
      this.#reserved = this.#borrow('append')
      if (this.#reserved.isWaiting) void this.#reserved.ready.then(() => this.#wakeWaiting())
    }
    if (this.#reserved?.isWaiting === false) {
      this.#scheduleFlush()
      return true
    }
    if (this.#waiting.has(participant)) return false
    const endWait = this.#owner.health.onWaiting(participant.subject)
    this.#waiting.set(participant, () => {
      endWait()
      onReady()
    })
    return false
  }

  /**
   * Resolves with the journal's row, or with undefined if the journal must run `text` itself.
   * @throws SETTEE_CLUSTER_ENGINE_AWAY.
   */
  run(
    participant: Participant,
    kind: CallKind,
    text: string,
    values: readonly unknown[],
  ): Promise<Row | undefined> {
    const queue = this.#queues[kind]
    if (queue.has(participant.journal)) return Promise.resolve(undefined)
    const call: Call = { participant, text, values, ...Promise.withResolvers() }
    queue.set(participant.journal, call)
    this.#unanswered.add(call)
    this.#scheduleFlush()
    return call.promise
  }

  /** The journals resume in `setImmediate`, and so before the flush. */
  #wakeWaiting(): void {
    for (const wake of this.#waiting.values()) wake()
    this.#waiting.clear()
    if (this.#reserved !== undefined) this.#scheduleFlush()
  }

  #scheduleFlush(): void {
    if (!this.#isFlushScheduled) setImmediate(this.#flush)
    this.#isFlushScheduled = true
  }

  readonly #flush = (): void => {
    this.#isFlushScheduled = false
    for (const kind of ['renew', 'append', 'readLease'] as const) {
      const calls = [...this.#queues[kind].values()]
      this.#queues[kind].clear()
      while (calls.length > 0) void this.#serve(kind, calls.splice(0, maxJournals))
    }
    if (this.#reserved?.isWaiting !== false) return
    this.#reserved.release()
    this.#reserved = undefined
  }

  #borrow(kind: CallKind): Loan {
    const workKind = kind === 'append' ? 'log' : 'lease'
    return this.#owner.borrow({ kind: workKind, timeoutMs: journalTimeoutMs, subject: undefined })
  }

  async #serve(kind: CallKind, queued: readonly Call[]): Promise<void> {
    const loan = (kind === 'append' ? this.#reserved : undefined) ?? this.#borrow(kind)
    const endHold = kind === 'append' ? this.#holdWrites(loan) : undefined
    if (loan.isWaiting) {
      const waits = queued.map((call) => this.#owner.health.onWaiting(call.participant.subject))
      await loan.ready
      for (const endWait of waits) endWait()
    }
    const calls = queued.filter((call) => this.#maySend(call, loan))
    try {
      const rows = calls.length === 0 ? [] : await this.#execute(kind, calls, loan)
      for (const call of calls) {
        this.#unanswered.delete(call)
        call.resolve(rows.find((row) => row['cluster'] === call.participant.journal))
      }
    } catch (error) {
      for (const call of calls) this.#fail(call, error)
    }
    loan.release()
    endHold?.()
  }

  /** Returns the function that lets the next write start. */
  #holdWrites(loan: Loan): () => void {
    const end = (): void => {
      timer.cancel()
      if (this.#writing !== loan) return
      this.#writing = undefined
      this.#wakeWaiting()
    }
    const timer = this.#owner.clock.after(maxHoldMs, end)
    this.#reserved = undefined
    this.#writing = loan
    return end
  }

  #maySend(call: Call, loan: Loan): boolean {
    try {
      if (loan.isUsable) call.participant.connection.checkGeneration()
    } catch (error) {
      this.#fail(call, error)
    }
    return this.#unanswered.has(call)
  }

  #fail(call: Call, cause: unknown): void {
    if (this.#unanswered.delete(call)) call.reject(call.participant.connection.fail(cause))
  }

  /** Returns a row for each journal that is known to be served. Rejects if that is in doubt. */
  async #execute(kind: CallKind, calls: readonly Call[], loan: Loan): Promise<readonly Row[]> {
    const { rows, count } = await this.#query(kind, calls, loan)
    if (count <= rows.length) return rows
    if (count === calls.length) return calls.map((call) => ({ cluster: call.participant.journal }))
    // MySQL does not say which rows it has written. A confirmed renewal can be repeated.
    if (kind === 'renew') return []
    // A batch is sent once in each epoch, so these rows are those of the confirmed commit.
    const keys = calls.flatMap(({ values }) => [values[0], ...values.slice(2, 5)])
    const found = await loan.query(this.#textOf('findAppended', calls.length), keys)
    if (found.rows.length === count) return found.rows
    throw new DatabaseFailure('away', `it wrote ${count} batches, but shows ${found.rows.length}`)
  }

  async #query(kind: CallKind, calls: readonly Call[], loan: Loan): Promise<Answer> {
    const { clock, health } = this.#owner
    const startedMs = clock.monotonic()
    const statements = calls.map(
      ({ participant: { subject }, text }) => ({ kind: 'log', subject, text, startedMs }) as const,
    )
    for (const statement of statements) health.onStarted(statement)
    try {
      const values = calls.flatMap((call) => call.values)
      const answer = await loan.query(this.#textOf(kind, calls.length), values)
      for (const statement of statements) health.onAnswered(statement)
      return answer
    } catch (error) {
      const failure = toFailure(error)
      for (const statement of statements) health.onFailed(statement, failure)
      // The connection is kept only if the server has answered, and so has rolled back.
      if (!loan.isUsable) throw failure
      if (failure.problem === 'refused') this.#pausedUntilMs = clock.monotonic() + pauseMs
      return { rows: [], count: 0 }
    }
  }

  #textOf(kind: SharedSqlKind, count: number): string {
    const { address, dialect } = this.#owner
    const key = `${kind} ${count}`
    const build = address.kind === 'postgres' ? buildPostgresSql : buildMysqlSql
    if (!this.#texts.has(key)) this.#texts.set(key, build(kind, count, dialect))
    return this.#texts.get(key)!
  }
}
