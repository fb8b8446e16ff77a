/**
 * One process of a control plane: its clock, and the real selector, pool and monitor, put together
 * as `DatabaseOwner` does. It outlives a node that rejoins, and ends with a kill, a stop or an exit.
 */
import { messageOf, processLogger, type Clock, type Logger } from '@settee/kit'
import { Freezer } from '@settee/sim/freezer'
import { defaultMaxConnections, minConnections } from '../../src/core/connection-shares.ts'
import type { LeaseView } from '../../src/core/engine.ts'
import type { JournalReader } from '../../src/core/primary.ts'
import { Succession } from '../../src/core/succession.ts'
import type { EngineAddress } from '../../src/server/database/address.ts'
import type { Dialect, Queryable, Session } from '../../src/server/database/dialect.ts'
import { toFailure, withTimeout } from '../../src/server/database/failure.ts'
import { DatabaseHealth } from '../../src/server/database/health.ts'
import { Loan } from '../../src/server/database/loan.ts'
import { DatabaseMonitor } from '../../src/server/database/monitor.ts'
import type { DatabaseOwner } from '../../src/server/database/owner.ts'
import { ServerSelector } from '../../src/server/database/server-selector.ts'
import { SessionPool } from '../../src/server/database/session-pool.ts'
import type { NodeHost } from './node-host.ts'
import { SelectionAuditor } from './selection-auditor.ts'
import { SimulatedSession, type SessionOwner } from './session.ts'
import type { Storage, StorageWrite } from './storage.ts'
import { journalName, leaseMs, takeoverLimitMs, timeoutMs } from './world.ts'

/** The fraction by which a clock may run fast or slow. */
const maxDrift = 0.08

const dialect: Partial<Dialect> = {
  problemOf: (error) => (messageOf(error) === 'lock timeout' ? 'blocked' : 'away'),
  setUp: () => 'SET',
  selectEnd: () => '',
  findBlocker: async () => undefined,
}

export class Process implements SessionOwner {
  readonly name: string
  readonly host: NodeHost
  readonly freezer: Freezer
  readonly clock: Clock
  readonly log: Logger
  readonly owner: DatabaseOwner
  readonly selection: SelectionAuditor
  /** Whether a node has joined. Until then, a database that refuses the node ends the process. */
  hasJoined = false
  hasEnded = false
  hasLed = false
  readonly succession: Succession | undefined

  constructor(host: NodeHost, name: string) {
    const { world } = host
    const originMs = world.chance.pick([0, 1e9]) - world.nowMs
    const rate = 1 + world.chance.between(-maxDrift, maxDrift)
    const logLine = (logged: unknown): void => world.note(`${name}: ${messageOf(logged)}`)
    this.name = name
    this.host = host
    this.succession = world.hasSuccession ? new Succession(leaseMs, takeoverLimitMs) : undefined
    this.freezer = new Freezer({
      now: () => NaN,
      monotonic: () => (originMs + world.nowMs) * rate,
      // As with setTimeout, no timer is shorter than 1 ms.
      after: (delayMs, run) =>
        world.queue.after(Math.max(delayMs, 1) / rate, () => this.hasEnded || run()),
    })
    this.clock = this.freezer.clock
    this.log = { ...processLogger, info: logLine, warn: logLine }
    this.owner = this.#createOwner()
    this.selection = new SelectionAuditor(host, name, this.owner.selector)
    new DatabaseMonitor(this.owner, () => this.log)
  }

  onWriteToOldPrimary(write: StorageWrite): void {
    this.selection.onWriteToOldPrimary(write)
  }

  #createOwner(): DatabaseOwner {
    const { clock, host } = this
    const borrowEach: DatabaseOwner['borrowEach'] = (terms) => ({
      query(text, values) {
        const loan = owner.borrow({ ...terms, timeoutMs })
        return loan.query(text, values).finally(() => loan.release())
      },
    })
    const selector = new ServerSelector<Session>({
      clock,
      hosts: host.databaseHosts.names,
      open: (index) => this.selection.watchLogin(index, this.#open(index)),
      readerOf: (session) =>
        createReader({
          query: (text, values) => withTimeout(session.query(text, values), timeoutMs, clock),
        }),
      currentReader: createReader(
        borrowEach({ kind: 'lease', subject: undefined, mustBeOpen: true }),
      ),
      onLeft() {
        owner.generation++
        owner.pool.closeAll()
      },
    })
    const review = selector.review.bind(selector)
    selector.review = () => this.selection.watchReview(review)
    const owner: Omit<DatabaseOwner, 'listJournals' | 'close'> = {
      clock,
      selector,
      borrowEach,
      address: { kind: 'postgres', shown: 'db' } as EngineAddress,
      dialect: dialect as Dialect,
      health: new DatabaseHealth(clock, 'db'),
      generation: 0,
      isMonitored: false,
      pool: new SessionPool({
        clock,
        maxConnections: host.world.chance.pick([minConnections, defaultMaxConnections]),
        connect: () => this.selection.watchConnect(() => selector.connect()),
      }),
      load: async () => {},
      borrow: (terms) => new Loan(owner, terms),
      noteProgress: (journal, progress) => void selector.progress.set(journal, progress),
    }
    return owner as DatabaseOwner
  }

  async #open(index: number): Promise<Session> {
    const session = new SimulatedSession(this, index)
    try {
      await withTimeout(session.open(), timeoutMs, this.clock)
      return session
    } catch (error) {
      session.destroy()
      throw toFailure(error)
    }
  }
}

function createReader(database: Queryable): JournalReader {
  const read = async (select: (storage: Storage) => unknown): Promise<unknown> =>
    (await database.query('READ', [select])).rows[0]!['result']
  return {
    listJournals: () => read(() => {}).then(() => new Map([[journalName, 'secret']])),
    readLease: (_, number) => read((storage) => storage.readLease(number)) as Promise<LeaseView>,
  }
}
