/**
 * One connection for the journals and the tables of a database, so that a backup or a restore is
 * one transaction there, however many partitions it has.
 */
import { Tables, type Query } from '@settee/journal/internal/tables'
import { rowSchema } from '@settee/journal/internal/tables-backup'
import { Databases, type JournalPlace } from '../database/databases.ts'
import type { DatabaseOwner } from '../database/owner.ts'
import { EngineConnection } from './connection.ts'
import { openPooledEngine, SqlEngine } from './sql-engine.ts'
import { explainFailure, SharedTables, toDriverValue } from './table-database.ts'

export interface CopySession extends AsyncDisposable {
  readonly engine: SqlEngine
  /** Uses the connection of `engine`. A failure of either ends their transaction. */
  readonly query: Query
  /** Has other connections. */
  readonly tables: Tables
  /**
   * From now on, all sessions of this database see it as it was at one instant. Further calls change
   * nothing.
   * @returns false if the table of waiting work must not be read, because it did not exist then.
   */
  readonly beginSnapshot: () => Promise<boolean>
  /** Returns why the server may be an old primary. Call it after a statement. */
  readonly findDoubt: () => string | undefined
  /** Returns the number of the last batch as it is now, outside of the snapshot. */
  readonly readLastBatch: () => Promise<number>
}

interface SharedConnection {
  readonly connection: EngineConnection
  sessionCount: number
  snapshot?: Promise<boolean>
  keepAlive?: NodeJS.Timeout
}

/** A statement may delete or commit gigabytes, or wait for the rollback of a killed restore. */
const timeoutMs = 10 * 60_000
/** A node only reads pieces, and refuses other backups while one hangs. */
const nodeTimeoutMs = 60_000
/** A database ends a transaction that is idle for long. */
const keepAliveMs = 15_000

/** The sessions of one backup or restore. */
export class CopySessions {
  readonly #databases: Databases
  readonly #timeoutMs: number
  readonly #connections = new Map<DatabaseOwner, SharedConnection>()

  /** @param databases those of the node. Without them, no connection outlives its work. */
  constructor(databases?: Databases) {
    this.#databases = databases ?? new Databases()
    this.#timeoutMs = databases === undefined ? timeoutMs : nodeTimeoutMs
    if (databases === undefined) this.#databases.close()
  }

  /** @throws SETTEE_CLUSTER_BAD_OPTION, SETTEE_DRIVER_UNSUPPORTED. */
  async open(url: string): Promise<CopySession> {
    const place = this.#databases.locate(url)
    const { owner, name } = place
    await owner.load()
    const shared = this.#connections.get(owner) ?? this.#connect(owner)
    const { connection } = shared
    const tables = new Tables(new SharedTables(place))
    const resources = new DisposableStack()
    shared.sessionCount++
    resources.defer(() => this.#release(shared))
    return {
      engine: new SqlEngine(connection, name),
      query: (text, values = []) =>
        connection.query(text, values.map(toDriverValue)).catch((error: Error) => {
          throw explainFailure(owner.address.shown, error.cause)
        }),
      tables,
      beginSnapshot: () => (shared.snapshot ??= beginSnapshot(shared, tables)),
      findDoubt: () => owner.selector.doubt,
      readLastBatch: () => readLastBatch(place),
      [Symbol.asyncDispose]: async () => resources.dispose(),
    }
  }

  #connect(owner: DatabaseOwner): SharedConnection {
    const options = {
      kind: 'copy',
      timeoutMs: this.#timeoutMs,
      subject: undefined,
      isExclusive: true,
    } as const
    const shared = { connection: new EngineConnection(owner, options), sessionCount: 0 }
    this.#connections.set(owner, shared)
    return shared
  }

  #release(shared: SharedConnection): void {
    if (--shared.sessionCount > 0) return
    clearInterval(shared.keepAlive)
    shared.connection.close()
    this.#connections.delete(shared.connection.owner)
  }
}

export function openCopySession(url: string): Promise<CopySession> {
  return new CopySessions().open(url)
}

async function beginSnapshot(shared: SharedConnection, tables: Tables): Promise<boolean> {
  const { connection } = shared
  // MySQL refuses to read a table that was created after the transaction began.
  const mayReadRows = async () => tables.dialect !== 'mysql' || tables.has(rowSchema, 'search')
  const begin = async (): Promise<void> => {
    for (const text of connection.owner.dialect.beginSnapshot) await connection.query(text)
  }
  connection.endAtFailure()
  const hadRows = await mayReadRows()
  await begin()
  const hasRows = await mayReadRows()
  if (hasRows && !hadRows) await connection.query('ROLLBACK').then(begin)
  const ping = (): void => void connection.query('SELECT 1').catch(() => {})
  shared.keepAlive = setInterval(ping, keepAliveMs)
  return hasRows
}

async function readLastBatch(place: JournalPlace): Promise<number> {
  const engine = await openPooledEngine(place, 'checkpoint', undefined)
  return (await engine.readLease(0)).last
}
