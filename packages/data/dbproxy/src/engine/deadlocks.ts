/**
 * Ends deadlocks that span shards, which no server can see. A transaction is watched from its second
 * shard on. Nothing is sent until one of its statements is running at the start of a round:
 *
 *     read the lock waits of all shards ─► announce the own transactions that wait and block
 *     ─► read all announcements ─► cancel the own statements that are victims in two rounds in a row
 *
 * The server reports a cancelled statement, which `explain` turns into its deadlock error.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { isSetteeError, messageOf, processLogger } from '@settee/kit/internal'
import { isVictim, type Backend, type Wait } from '../core/wait-graph.ts'
import type { Shard } from './components.ts'
import type { Cell, DialectName, Link, Server } from './ports.ts'
import { decodeAnnouncements, waitQueriesOf, type WaitQueries } from './wait-queries.ts'

type Rows = readonly (readonly Cell[])[]

/** The connection of a transaction to one shard. */
export interface Member {
  readonly link: Link
  readonly server: Server
  readonly shard: number
}

interface Watch {
  readonly session: object
  /** The transaction's own list, which is empty once the transaction has ended. */
  readonly members: readonly Member[]
  /** The backends' real ids, where a pooler has given the driver another id. */
  pooledIds?: Map<Member, number>
  /** The last time at which the transaction was not waiting, or the servers showed its wait. */
  explainedAt: number
  /** The first round in which the transaction had ended. */
  endedAt?: number
  /** The number of rounds in a row in which the transaction was a victim. */
  victimRounds: number
}

export interface DeadlockOptions {
  readonly dialect: DialectName
  readonly rulesName: string
  readonly shards: readonly Shard[]
  readonly lockWaitMs: number
}

const roundMs = 250
/** How long a round waits for a shard. */
const responseMs = 1000
/** How long a server is left alone after a failed query. */
const retryMs = 5000
/** The waits of several shards are not read at one instant, so a cycle must be seen again. */
const confirmingRounds = 2
/** The most waits that one process announces. Each takes a slot in PostgreSQL's lock table. */
const maxAnnounced = 1000
const unreferenced = { ref: false }

export class Deadlocks {
  readonly #options: DeadlockOptions
  readonly #queries: WaitQueries
  readonly #active = new Set<Watch>()
  /** The last watch of each session. It outlives the transaction, whose rollback may precede the error. */
  readonly #watches = new WeakMap<object, Watch>()
  readonly #sparedSessions = new Set<object>()
  readonly #pooledServers = new WeakSet<Server>()
  readonly #skippedServers = new Set<Server>()
  #isRunning = false
  #hasWarned = false

  constructor(options: DeadlockOptions) {
    this.#options = options
    this.#queries = waitQueriesOf(options.dialect, options.rulesName)
  }

  /** @param session any object that identifies the session. */
  watch(session: object, members: readonly Member[]): void {
    const watch = { session, members, explainedAt: performance.now(), victimRounds: 0 }
    this.#watches.set(session, watch)
    this.#active.add(watch)
    if (!this.#isRunning) void this.#run()
  }

  /**
   * Runs a schema change, which loses a deadlock only against another one. It blocks whole tables, so
   * under traffic it could otherwise lose each time.
   */
  async spare<Result>(session: object, run: () => Promise<Result>): Promise<Result> {
    this.#sparedSessions.add(session)
    try {
      return await run()
    } finally {
      this.#sparedSessions.delete(session)
    }
  }

  /**
   * PostgreSQL: learns the ids of backends behind a pooler. Sends nothing to other servers.
   * @param response the pending result of a query on `member` whose first cell is the backend's id.
   */
  async identify<Own extends Member>(
    session: object,
    member: Own,
    response: Promise<Rows>,
    run: (member: Own, sql: string) => Promise<Rows>,
  ): Promise<void> {
    const watch = this.#watches.get(session)!
    const learn = async (one: Member, rows: Promise<Rows>): Promise<void> => {
      const id = Number((await rows)[0]?.[0] ?? one.link.backendId)
      if (id === one.link.backendId) return
      this.#pooledServers.add(one.server)
      watch.pooledIds = (watch.pooledIds ?? new Map<Member, number>()).set(one, id)
    }
    const askOthers = (): Promise<unknown> =>
      Promise.allSettled(
        watch.members
          .filter(({ server }) => [server, member.server].some((s) => this.#pooledServers.has(s)))
          .filter((one) => one !== member && !one.link.isBusy && !watch.pooledIds?.has(one))
          .map((one) => learn(one, run(one as Own, 'SELECT pg_catalog.pg_backend_pid()'))),
      )
    const wasKnown = this.#pooledServers.has(member.server)
    const asking = askOthers()
    await learn(member, response).finally(() => asking)
    if (!wasKnown && this.#pooledServers.has(member.server)) await askOthers()
  }

  /**
   * Turns the server's error into its deadlock error, if the statement was cancelled as a victim,
   * or has used up `lockWaitMs` in a wait that the servers did not show. The error is changed in
   * place, because the frontend already holds it.
   */
  explain(session: object, error: unknown): void {
    const watch = this.#watches.get(session)
    if (watch === undefined || !(error instanceof Error)) return
    const { dialect, lockWaitMs } = this.#options
    const { code, errno = code } = error as { code?: unknown; errno?: unknown }
    const { cancelled, timedOut, deadlock } = errorsByDialect[dialect]
    const now = performance.now()
    const isCancelled = cancelled.includes(errno) && watch.victimRounds >= confirmingRounds
    const isUnexplained =
      errno === timedOut &&
      now - watch.explainedAt >= lockWaitMs &&
      now - (watch.endedAt ?? now) < responseMs
    if (!isCancelled && !isUnexplained) return
    watch.victimRounds = 0
    watch.explainedAt = now
    const cause = isCancelled
      ? 'transactions wait for each other on several shards'
      : `assumed after lockWaitMs (${lockWaitMs}), because the shards do not show what this statement waits for`
    const stack = error.stack?.replace(error.message, deadlock(cause).message)
    Object.assign(error, deadlock(cause), { stack })
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    let ownWaits: readonly Wait[] = []
    while (this.#active.size > 0) {
      const startedAt = performance.now()
      const announcing = ownWaits.length > 0 ? this.#announce(ownWaits) : undefined
      // Reading at a random time keeps two processes from always reading between each other's
      // announcements.
      await pause(roundMs * (0.3 + Math.random() * 0.5), undefined, unreferenced)
      ownWaits = await this.#inspect(startedAt)
      const restMs = startedAt + roundMs - performance.now()
      await Promise.all([announcing, pause(Math.max(restMs, 0), undefined, unreferenced)])
    }
    this.#isRunning = false
  }

  #announce(waits: readonly Wait[]): Promise<Rows> {
    const sql = this.#queries.announce(waits.slice(0, maxAnnounced), roundMs)
    return withinResponseTime(this.#options.shards[0]!.primary.runQuery(sql))
  }

  /** Cancels the victims, and returns the waits that this process must announce. */
  async #inspect(startedAt: number): Promise<Wait[]> {
    const suspects = [...this.#active].filter((watch) => this.#isSuspect(watch, startedAt))
    if (suspects.length === 0) return []
    const { shards } = this.#options
    const lockWaits = (await Promise.all(shards.map((_, at) => this.#readLockWaits(at)))).flat()
    const [waiters, blockers] = [0, 1].map((at) => new Set(lockWaits.map((wait) => wait[at]!)))
    const ownWaits: Wait[] = []
    for (const watch of suspects) {
      const backends = watch.members.map((member) => backendOf(watch, member))
      for (const waiter of backends.filter((one) => waiters!.has(one))) {
        watch.explainedAt = performance.now()
        if (this.#sparedSessions.has(watch.session)) ownWaits.push([waiter, waiter])
        for (const one of backends)
          if (one !== waiter && blockers!.has(one)) ownWaits.push([one, waiter])
      }
    }
    const { primary } = shards[0]!
    const rows =
      ownWaits.length > 0
        ? await withinResponseTime(primary.runQuery(this.#queries.announcements))
        : []
    const siblingWaits = [...ownWaits, ...decodeAnnouncements(rows)]
    const loses = (backend: Backend): boolean =>
      waiters!.has(backend) && isVictim(backend, lockWaits, siblingWaits)
    await Promise.all(suspects.map((watch) => this.#judge(watch, loses)))
    return ownWaits
  }

  #isSuspect(watch: Watch, startedAt: number): boolean {
    if (watch.members.every(({ link }) => link.isClosed)) {
      watch.endedAt = performance.now()
      this.#active.delete(watch)
      return false
    }
    if (watch.members.some(({ link }) => link.isBusy)) return watch.explainedAt < startedAt
    watch.explainedAt = performance.now()
    watch.victimRounds = 0
    return false
  }

  async #judge(watch: Watch, loses: (backend: Backend) => boolean): Promise<void> {
    const busyMembers = watch.members.filter(({ link }) => link.isBusy)
    const isLoser = busyMembers.some((member) => loses(backendOf(watch, member)))
    // A cancelled transaction stays a victim until its error arrives, which may follow a rollback.
    if (isLoser) watch.victimRounds++
    else if (watch.victimRounds < confirmingRounds) watch.victimRounds = 0
    if (!isLoser || watch.victimRounds < confirmingRounds) return
    const cancel = (member: Member): Promise<Rows> =>
      withinResponseTime(member.server.runQuery(this.#queries.cancel(idOf(watch, member))))
    await Promise.all(busyMembers.map(cancel))
  }

  async #readLockWaits(shard: number): Promise<Wait[]> {
    const server = this.#options.shards[shard]!.primary
    if (this.#skippedServers.has(server)) return []
    this.#skippedServers.add(server)
    const reading = server.runQuery(...this.#queries.lockWaits)
    void reading
      .catch((error: unknown) => {
        if (!isSetteeError(error)) this.#warnOnce(server, error)
        return pause(retryMs, undefined, unreferenced)
      })
      .then(() => this.#skippedServers.delete(server))
    const rows = await withinResponseTime(reading)
    return rows.map(([from, to]) => [`${shard}:${Number(from)}`, `${shard}:${Number(to)}`])
  }

  #warnOnce({ name }: Server, error: unknown): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    const message = `${name} does not show its lock waits, so a deadlock across shards lasts until lockWaitMs; grant ${this.#queries.privileges}`
    processLogger.component('dbproxy').warn(message, { reason: messageOf(error) })
  }
}

interface DialectErrors {
  readonly cancelled: readonly unknown[]
  readonly timedOut: unknown
  /** The fields of the server's own deadlock error. */
  readonly deadlock: (cause: string) => { readonly message: string } & Record<string, unknown>
}

const errorsByDialect: Readonly<Record<DialectName, DialectErrors>> = {
  postgres: {
    cancelled: ['57014'],
    timedOut: '55P03',
    deadlock: (cause) => ({ code: '40P01', message: 'deadlock detected', detail: cause }),
  },
  mysql: {
    // A statement that is cancelled while it sorts reports 1028.
    cancelled: [1317, 1028],
    timedOut: 1205,
    deadlock(cause) {
      const message = `Deadlock found when trying to get lock; try restarting transaction (${cause})`
      const codes = { errno: 1213, code: 'ER_LOCK_DEADLOCK', sqlState: '40001' }
      return { ...codes, message, sqlMessage: message }
    },
  },
}

function idOf({ pooledIds }: Watch, member: Member): number {
  return pooledIds?.get(member) ?? member.link.backendId
}

function backendOf(watch: Watch, member: Member): Backend {
  return `${member.shard}:${idOf(watch, member)}`
}

/** A shard that fails or is slow counts as empty, so that deadlocks among the others still end. */
function withinResponseTime(query: Promise<Rows>): Promise<Rows> {
  return Promise.race([query.catch(() => []), pause(responseMs, [], unreferenced)])
}
