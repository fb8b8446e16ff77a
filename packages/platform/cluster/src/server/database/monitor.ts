/** Regularly looks for what no failed statement shows, and lists the causes of a database's problems. */
import { oneLine, type Logger, type SystemTimer, type Timer } from '@settee/kit/internal'
import { describeCause } from './causes.ts'
import type { Queryable } from './dialect.ts'
import type { Cause, CauseKind } from './health.ts'
import type { DatabaseOwner } from './owner.ts'

const periodMs = 2500
/** The other hosts and old transactions are checked in one of this many rounds. */
const roundsPerReview = 2
const maxNameLength = 300
/** A stall that makes a statement count as hanging delays a round by at least this much. */
const minStallMs = 2000
/** As long as a failure counts. */
const stallNoteMs = 15_000

export class DatabaseMonitor {
  readonly #owner: DatabaseOwner
  readonly #getLog: () => Logger
  /** The tables' connections may all hang, so the checks use those of the journals. */
  readonly #database: Queryable
  readonly #runningChecks = new Set<() => Promise<void>>()
  #timer: Timer
  #roundCount = 0
  #blocker: string | undefined
  /** When each of the open causes began. */
  #since = new Map<CauseKind, number>()
  /** A session is reported when two checks in a row have found it. */
  #oldTransaction: { name: string; since: number; isConfirmed: boolean } | undefined
  /** The last time that this process did not run. Its statements then seem to hang. */
  #stall: { readonly endMs: number; readonly durationMs: number } | undefined
  #logged: readonly Cause[] = []

  constructor(owner: DatabaseOwner, getLog: () => Logger) {
    this.#owner = owner
    this.#getLog = getLog
    owner.isMonitored = true
    this.#database = owner.borrowEach({ kind: 'log', subject: undefined })
    this.#timer = this.#schedule()
  }

  listCauses(): Cause[] {
    const { address, health } = this.#owner
    const failures = health.listCauses()
    const conflict = this.#describeConflict()
    const causes = failures
      .filter(({ kind }) => kind !== conflict?.kind)
      .map((cause) =>
        cause.kind === 'databaseHangs'
          ? { ...cause, problem: this.#addStall(this.#blocker ?? cause.problem) }
          : cause,
      )
    if (conflict !== undefined) {
      const subjects = failures.find(({ kind }) => kind === conflict.kind)?.subjects ?? []
      causes.push({ ...conflict, subjects })
    }
    if (this.#oldTransaction?.isConfirmed) {
      const { name: problem, since } = this.#oldTransaction
      const database = address.shown
      causes.push({ kind: 'databaseOldTransaction', database, problem, subjects: [], since })
    }
    this.#since = new Map(causes.map(({ kind, since }) => [kind, this.#since.get(kind) ?? since]))
    return causes.map((cause) => ({ ...cause, since: this.#since.get(cause.kind)! }))
  }

  /** Also ends the statements that still run, because the process has stopped waiting for them. */
  stop(): void {
    this.#timer.cancel()
    this.#owner.pool.abort()
  }

  #addStall(problem: string): string {
    const stall = this.#stall
    if (stall === undefined || this.#owner.clock.monotonic() - stall.endMs > stallNoteMs)
      return problem
    const seconds = Math.floor(stall.durationMs / 1000)
    return `${problem}, but this process did not run for ${seconds} s or more, so first look for code that blocks its event loop`
  }

  #schedule(): Timer {
    const { clock } = this.#owner
    const dueMs = clock.monotonic() + periodMs
    const timer: SystemTimer = clock.after(periodMs, () => {
      const endMs = clock.monotonic()
      if (endMs - dueMs >= minStallMs) this.#stall = { endMs, durationMs: endMs - dueMs }
      this.#runRound()
    })
    timer.keepAlive?.(false)
    return timer
  }

  #runRound(): void {
    this.#timer = this.#schedule()
    this.#owner.pool.maintain()
    this.#logChanges()
    if (this.#owner.pool.openCount === 0) return void (this.#blocker = undefined)
    this.#start(this.#findBlocker)
    if (++this.#roundCount % roundsPerReview !== 0) return
    this.#start(this.#reviewHosts)
    this.#start(this.#findOldTransaction)
  }

  /** A check that fails changes nothing, because the users of the database report its failures. */
  #start(check: () => Promise<void>): void {
    if (this.#runningChecks.has(check)) return
    this.#runningChecks.add(check)
    void check()
      .catch(() => {})
      .then(() => this.#runningChecks.delete(check))
  }

  readonly #reviewHosts = (): Promise<void> => this.#owner.selector.review()

  readonly #findBlocker = async (): Promise<void> => {
    const { dialect, health } = this.#owner
    if (!health.isFailing && health.pendingMs < periodMs / 2) this.#blocker = undefined
    // Between two attempts, no statement waits.
    else this.#blocker = toName(await dialect.findBlocker(this.#database)) ?? this.#blocker
  }

  readonly #findOldTransaction = async (): Promise<void> => {
    const { clock, dialect, selector } = this.#owner
    const [journal] = selector.progress.keys()
    const isKnown = this.#oldTransaction !== undefined
    const name =
      journal && toName(await dialect.findOldTransaction?.(this.#database, journal, isKnown))
    if (!name) this.#oldTransaction = undefined
    else if (name === this.#oldTransaction?.name) this.#oldTransaction.isConfirmed = true
    else this.#oldTransaction = { name, since: clock.now(), isConfirmed: false }
  }

  #describeConflict(): Cause | undefined {
    const { address, clock, selector } = this.#owner
    const { conflict } = selector
    if (conflict === undefined) return undefined
    const outcome =
      conflict.current === undefined
        ? 'their journals do not show which is current, so the nodes refuse all work'
        : `the nodes use only ${conflict.current}, which has all confirmed writes`
    const problem = `${conflict.hosts.join(' and ')} accept writes; ${outcome}`
    const since = clock.now()
    return { kind: 'twoPrimaries', database: address.shown, problem, subjects: [], since }
  }

  #logChanges(): void {
    const [causes, log] = [this.listCauses(), this.#getLog()]
    // One cause may end before the next is reported.
    if (causes.length === 0 && this.#owner.health.isFailing) return
    for (const cause of causes)
      if (!this.#logged.some(({ kind }) => kind === cause.kind)) log.warn(describeCause(cause))
    if (causes.length === 0 && this.#logged.length > 0)
      log.info(`the database ${this.#owner.address.shown} has no problem any more`)
    this.#logged = causes
  }
}

/** Other programs choose the names of their sessions. */
function toName(text: string | undefined): string | undefined {
  return text && oneLine(text).slice(0, maxNameLength)
}
