/**
 * Finds the causes of a database's failures. Many users of the database fail for one cause, so each
 * cause is reported once, with the work that it delays.
 *
 * A failure counts until a statement with the same beginning succeeds, or until it has not recurred
 * for a while. So the success of other work does not end it, and work that is never repeated does
 * not keep it.
 */
import { oneLine, type Clock } from '@settee/kit/internal'
import type { WorkKind } from '../../core/connection-shares.ts'
import type { DatabaseFailure, Problem } from './failure.ts'

/** Nodes send these to each other. @format */
export type CauseKind =
  | 'twoPrimaries'
  | 'databaseFull'
  | 'databaseDenied'
  | 'databaseConnections'
  | 'databaseUnreachable'
  | 'databaseRefuses'
  | 'databaseHangs'
  | 'databaseBusy'
  | 'databaseOldTransaction'

/** Nodes send this to each other. @format */
export interface Cause {
  readonly kind: CauseKind
  /** The address of the database, without secrets. */
  readonly database: string
  /** What the node has observed. */
  readonly problem: string
  /** The work that is delayed. */
  readonly subjects: readonly string[]
  /** In ms since the Unix epoch. */
  readonly since: number
}

export interface Statement {
  readonly kind: WorkKind
  readonly subject: string
  readonly text: string
  readonly startedMs: number
}

interface Failing {
  readonly kind: CauseKind
  readonly problem: string
  /** Undefined for a login. */
  readonly subject: string | undefined
  /** The start of the first attempt and the end of the last one, in monotonic ms. */
  readonly firstMs: number
  readonly lastMs: number
  /** The failure was about connecting, and the server has answered since. */
  readonly isOver?: boolean
}

const causeKinds: Partial<Record<Problem, CauseKind>> = {
  twoPrimaries: 'twoPrimaries',
  full: 'databaseFull',
  denied: 'databaseDenied',
  noConnections: 'databaseConnections',
  away: 'databaseUnreachable',
  standby: 'databaseUnreachable',
  refused: 'databaseRefuses',
  silent: 'databaseHangs',
  blocked: 'databaseHangs',
  busy: 'databaseBusy',
}
/** Each of these can result from an earlier one, so only the first that applies is reported. */
const causeOrder: readonly CauseKind[] = [
  'twoPrimaries',
  'databaseFull',
  'databaseConnections',
  'databaseUnreachable',
  'databaseRefuses',
  'databaseHangs',
  'databaseBusy',
]
/** A shorter failure counts as a restart, and a shorter statement as merely slow. */
const reportAfterMs = 4500
const forgetAfterMs = 15_000
/** The verb and the table of a statement fit into this many characters. */
const keyLength = 48
const maxProblemLength = 400
const loginKey = ''

export class DatabaseHealth {
  /** When the server last answered a statement, in monotonic ms. */
  answeredAtMs = -Infinity
  readonly #clock: Clock
  readonly #database: string
  /** In the order of their start. */
  readonly #running = new Set<Statement>()
  readonly #waiting = new Set<Pick<Statement, 'subject' | 'startedMs'>>()
  readonly #failing = new Map<string, Failing>()

  constructor(clock: Clock, database: string) {
    this.#clock = clock
    this.#database = database
  }

  /** The age of the oldest unanswered statement that should be short, in ms. */
  get pendingMs(): number {
    const nowMs = this.#clock.monotonic()
    return nowMs - (this.#listShortStatements()[0]?.startedMs ?? nowMs)
  }

  /** Whether {@link listCauses} has a cause, or will have one if the failures continue. */
  get isFailing(): boolean {
    return this.#listFailing().length > 0
  }

  /** Notes a wait for a connection. Returns the function that ends it. */
  onWaiting(subject: string): () => void {
    const wait = { subject, startedMs: this.#clock.monotonic() }
    this.#waiting.add(wait)
    return () => void this.#waiting.delete(wait)
  }

  onStarted(statement: Statement): void {
    this.#running.add(statement)
  }

  /** @param statement undefined if it is not watched. */
  onAnswered(statement: Statement | undefined): void {
    this.answeredAtMs = this.#clock.monotonic()
    if (statement === undefined) return
    this.#running.delete(statement)
    if (this.#failing.size === 0) return
    this.#failing.delete(keyOf(statement))
    // A statement that has only shared the failure of a login, or lost its connection.
    for (const [key, one] of this.#failing)
      if (key !== loginKey && isAboutConnecting(one.kind) && !one.isOver)
        this.#failing.set(key, { ...one, isOver: true })
  }

  onFailed(statement: Statement, failure: DatabaseFailure): void {
    this.#running.delete(statement)
    this.#note(keyOf(statement), statement.subject, statement.startedMs, failure)
  }

  onLogin(startedMs: number, failure?: DatabaseFailure): void {
    if (failure !== undefined) return this.#note(loginKey, undefined, startedMs, failure)
    const { problem } = this.#failing.get(loginKey) ?? {}
    for (const [key, one] of this.#failing) if (one.problem === problem) this.#failing.delete(key)
  }

  listCauses(): Cause[] {
    const groups = Map.groupBy(this.#listFailing(), ({ kind }) => kind)
    const isReported = (kind: CauseKind): boolean =>
      groups.get(kind)?.some((one) => isCertain(kind) || isLasting(one)) === true
    const kinds = [causeOrder.find(isReported), ...(['databaseDenied'] as const).filter(isReported)]
    const offsetMs = this.#clock.now() - this.#clock.monotonic()
    return kinds.flatMap((kind) => {
      if (kind === undefined) return []
      const group = groups.get(kind)!.toSorted((one, other) => one.firstMs - other.firstMs)
      const waiting = kind === 'databaseDenied' ? [] : (groups.get('databaseBusy') ?? [])
      const subjects = [...new Set([...group, ...waiting].flatMap(({ subject }) => subject ?? []))]
      const { problem, firstMs } = group[0]!
      const since = Math.round(firstMs + offsetMs)
      return { kind, database: this.#database, problem, subjects, since }
    })
  }

  #note(key: string, subject: string | undefined, startedMs: number, error: DatabaseFailure): void {
    const kind = causeKinds[error.problem]
    if (kind === undefined) return
    const earlier = this.#failing.get(key)
    const isLost = kind === 'databaseUnreachable' && !this.#failing.has(loginKey)
    const lastMs = this.#clock.monotonic()
    const isContinued = earlier !== undefined && startedMs - earlier.lastMs < forgetAfterMs
    const firstMs = isContinued ? earlier.firstMs : startedMs
    // A server that stops because its disk is full refuses connections afterwards.
    for (const [otherKey, other] of kind === 'databaseUnreachable' ? this.#failing : [])
      if (other.kind === 'databaseFull' && lastMs - other.lastMs < forgetAfterMs)
        this.#failing.set(otherKey, { ...other, lastMs })
    if (isContinued && earlier.kind === 'databaseFull' && kind === 'databaseUnreachable') return
    const problem = oneLine(error.message).slice(0, maxProblemLength)
    // A statement that loses its connection again and again, although others succeed.
    const isRefused =
      isContinued && isLost && (earlier.isOver || earlier.kind === 'databaseRefuses')
    this.#failing.set(key, {
      kind: isRefused ? 'databaseRefuses' : kind,
      problem,
      subject,
      firstMs,
      lastMs,
    })
  }

  /** Includes the statements that hang, and those that have long waited for a connection. */
  #listFailing(): Failing[] {
    const nowMs = this.#clock.monotonic()
    for (const [key, { lastMs }] of this.#failing)
      if (nowMs - lastMs > forgetAfterMs && !this.#isRepeating(key)) this.#failing.delete(key)
    const listOld = (
      all: Iterable<Pick<Statement, 'subject' | 'startedMs'>>,
      kind: CauseKind,
      problem: string,
    ): Failing[] =>
      [...all]
        .filter(({ startedMs }) => nowMs - startedMs >= reportAfterMs)
        .map(({ subject, startedMs }) => ({
          kind,
          problem,
          subject,
          firstMs: startedMs,
          lastMs: nowMs,
        }))
    // While no login succeeds, the wait has that cause.
    const login = this.#failing.get(loginKey)
    const wait = login ?? {
      kind: 'databaseBusy' as const,
      problem: 'statements wait for a connection',
    }
    const isExplained = login !== undefined || nowMs - this.answeredAtMs < reportAfterMs
    return [
      ...this.#failing.values().filter(({ isOver }) => !isOver),
      ...listOld(this.#listShortStatements(), 'databaseHangs', 'a statement has no answer yet'),
      ...(isExplained ? listOld(this.#waiting, wait.kind, wait.problem) : []),
    ]
  }

  #isRepeating(key: string): boolean {
    return this.#running.values().some((statement) => keyOf(statement) === key)
  }

  #listShortStatements(): Statement[] {
    return [...this.#running].filter(({ kind }) => kind !== 'search' && kind !== 'copy')
  }
}

function keyOf({ subject, text }: Statement): string {
  return `${subject} ${text.slice(0, keyLength)}`
}

function isAboutConnecting(kind: CauseKind): boolean {
  return kind === 'databaseUnreachable' || kind === 'twoPrimaries'
}

/** One failure is enough to prove these. */
function isCertain(kind: CauseKind): boolean {
  return ['twoPrimaries', 'databaseFull', 'databaseDenied', 'databaseBusy'].includes(kind)
}

function isLasting({ firstMs, lastMs }: Failing): boolean {
  return lastMs - firstMs >= reportAfterMs
}
