/**
 * Recognises the database of a branch, whatever address leads to it. Phase one registers a stamp of
 * the server on which it commits, and phase two compares it with the server that it reaches.
 *
 * Nothing is stored in the database, because a clone would copy it. A clone also has the ids of its
 * original, so a server counts as a successor only if it took over after the stamp was made.
 *
 *     1.POOL.LOGIN.INSTANCE.FILES.PLACE.SOURCE.TIME      the stamp: a version, hashes, and ms  @format
 */
import { hash, randomUUID } from 'node:crypto'
import type { Clock } from '@settee/kit/internal'
import { runOutside } from './caller-context.ts'

/** What a connection reports about its server. */
export interface ServerFacts {
  /** Distinguishes the database and its undo table from others on this server. */
  readonly scope: string
  readonly login: string
  /** Differs between any two servers. It may change with a restart. */
  readonly instance: string
  /** Survives a restart, also on another machine. */
  readonly files: string
  /** Survives a restart on the same machine. */
  readonly place: string
  /** The id under which replicas know this server. */
  readonly source: string
  /** The server's wall time. */
  readonly nowMs: number
  readonly isReadOnly: boolean
}

export interface ServerHistory {
  readonly startedAtMs: number
  /** The servers from which this one has replicated. */
  readonly sources: readonly string[]
  /** The source's time of the last replicated commit; undefined if the server does not report it. */
  readonly replicatedUntilMs?: number | undefined
}

export interface ServerReader<Connection> {
  /** Runs in the application's transaction too, so it must not fail for lack of a privilege. */
  readFacts(connection: Connection): Promise<ServerFacts>
  readHistory(connection: Connection): Promise<ServerHistory>
  /** Whether an error means that this login may not write on this server. */
  isDenied(this: void, error: unknown): boolean
}

/** Runs `work` on a connection for phase two. */
type Borrow<Connection> = <Result>(
  work: (connection: Connection) => Promise<Result>,
) => Promise<Result>

interface Reading {
  readonly facts: ServerFacts
  readonly stamp: string
  /** Monotonic. */
  readonly atMs: number
}

/** A pooler can move a connection to another server, so its stamp is renewed after this time. */
const stampTtlMs = 60_000

/** Issues and checks the stamps of one pool. */
export class DatabaseIdentity<Connection> {
  readonly isDenied: (error: unknown) => boolean
  readonly #reader: ServerReader<Connection>
  readonly #borrow: Borrow<Connection>
  readonly #clock: Clock
  readonly #prefix = `1.${digest(randomUUID())}.`
  readonly #readings = new WeakMap<object, Reading>()
  #lastReading: Reading | undefined
  #lastProbe: { readonly atMs: number; readonly reading: Promise<Reading> } | undefined

  constructor(reader: ServerReader<Connection>, borrow: Borrow<Connection>, clock: Clock) {
    this.isDenied = reader.isDenied
    this.#reader = reader
    this.#borrow = borrow
    this.#clock = clock
  }

  /** The database on which the pool has last written a branch, and the monotonic time. */
  get lastUse(): { readonly database: string; readonly atMs: number } | undefined {
    if (this.#lastReading === undefined) return undefined
    const { facts, atMs } = this.#lastReading
    return { database: `${facts.scope} ${facts.instance}`, atMs }
  }

  /** @param key an object that lives as long as the connection's socket. */
  stampOf(connection: Connection, key: object): string | Promise<string> {
    const cached = this.#readings.get(key)
    if (cached !== undefined && this.#clock.monotonic() - cached.atMs < stampTtlMs)
      return cached.stamp
    return this.#read(connection).then((reading) => {
      this.#readings.set(key, (this.#lastReading = reading))
      return reading.stamp
    })
  }

  hasIssued(stamp: string): boolean {
    return stamp.startsWith(this.#prefix)
  }

  /**
   * Compares a stamp with the database that phase two reaches. Rejects if that is read-only.
   * @param maxAgeMs the age up to which an earlier answer of the server is used.
   */
  async compare(stamp: string, maxAgeMs: number): Promise<'sameLogin' | 'same' | 'unknown'> {
    const reading = await this.#probe(maxAgeMs)
    if (stamp.startsWith(reading.stamp.slice(0, reading.stamp.lastIndexOf('.') + 1)))
      return 'sameLogin'
    const [then, now] = [parseStamp(stamp), parseStamp(reading.stamp)]
    if (then.version !== now.version) return 'unknown'
    if (then.instance !== now.instance && !(await this.#isSuccessor(then, reading))) {
      // The earlier answer may be from before a failover.
      return maxAgeMs > 0 ? this.compare(stamp, 0) : 'unknown'
    }
    return then.login === now.login ? 'sameLogin' : 'same'
  }

  /** The pool that wrote the branch needs less evidence, because its address has not changed. */
  async #isSuccessor(then: Stamp, { facts, stamp }: Reading): Promise<boolean> {
    const now = parseStamp(stamp)
    const isSamePool = then.pool === now.pool
    const history = await runOutside(() => this.#borrow((one) => this.#reader.readHistory(one)))
    const hasRestarted = then.files === now.files && history.startedAtMs > then.timeMs
    if (hasRestarted && (isSamePool || then.place === now.place)) return true
    const wasReplica = history.sources.some((one) => digest(facts.scope, one) === then.source)
    return wasReplica && (isSamePool || (history.replicatedUntilMs ?? 0) >= then.timeMs)
  }

  #probe(maxAgeMs: number): Promise<Reading> {
    const atMs = this.#clock.monotonic()
    if (this.#lastProbe !== undefined && atMs - this.#lastProbe.atMs < maxAgeMs)
      return this.#lastProbe.reading
    const reading = runOutside(() =>
      this.#borrow(async (connection) => {
        const result = await this.#read(connection)
        // Failing here lets the pool close the connection, which may lead to a former primary.
        if (result.facts.isReadOnly) throw new Error('the server is read-only')
        return result
      }),
    )
    this.#lastProbe = { atMs, reading }
    reading.catch(() => (this.#lastProbe = undefined))
    return reading
  }

  async #read(connection: Connection): Promise<Reading> {
    const facts = await this.#reader.readFacts(connection)
    const { scope, login, instance, files, place, source, nowMs } = facts
    const hashes = [login, instance, files, place, source].map((fact) => digest(scope, fact))
    const stamp = `${this.#prefix}${hashes.join('.')}.${Math.floor(nowMs)}`
    return { facts, stamp, atMs: this.#clock.monotonic() }
  }
}

type Stamp = ReturnType<typeof parseStamp>

function parseStamp(stamp: string) {
  const [version, pool, login, instance, files, place, source, time] = stamp.split('.')
  return { version, pool, login, instance, files, place, source, timeMs: Number(time) }
}

function digest(...texts: readonly string[]): string {
  return hash('sha256', JSON.stringify(texts), 'base64url').slice(0, 8)
}
