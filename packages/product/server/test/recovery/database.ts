/** The database servers of a scenario, as their administrator uses them. */
import { createHash, randomBytes } from 'node:crypto'
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { startMysqlPair } from '@settee/databases/mysql-standby'
import { startPostgres, type DatabaseServer } from '@settee/databases/postgres'
import { startPostgresPair } from '@settee/databases/standby'
import { onCleanUp, type Owner } from '@settee/test-support/owner'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { poll } from './poll.ts'

export type Product = 'PostgreSQL' | 'MySQL'

interface Pair {
  readonly primary: DatabaseServer
  readonly standby: DatabaseServer
  failOver(): Promise<void>
}

/** The user of the nodes. It is no administrator, so the limits of the server apply to it. */
export const nodeUser = 'node'

export async function startDatabase(
  owner: Owner,
  product: Product,
  hasStandby: boolean,
): Promise<Database> {
  const isPostgres = product === 'PostgreSQL'
  if (!hasStandby) {
    const server = await (isPostgres ? startPostgres() : startMysqlFamily())
    onCleanUp(owner, () => server.stop())
    return new Database(server, undefined).addUser()
  }
  const pair = await (isPostgres ? startPostgresPair({ isSynchronous: false }) : startMysqlPair())
  onCleanUp(owner, () => pair.stop())
  const database = new Database(pair.primary, pair)
  if (isPostgres) {
    // Unlike an argument of the server, this setting can be removed when the old primary returns.
    await database.configure('synchronous_standby_names', '*')
    const isSynchronous = "SELECT 1 FROM pg_stat_replication WHERE sync_state = 'sync'"
    await poll('a synchronous standby', async () => (await database.run(isSynchronous)).length)
  }
  return database.addUser()
}

export class Database {
  /** The server that has the journal now. */
  current: DatabaseServer
  /** The first host in every URL. */
  readonly first: DatabaseServer
  readonly isPostgres: boolean
  readonly #pair: Pair | undefined
  readonly #password = randomBytes(12).toString('hex')

  constructor(first: DatabaseServer, pair: Pair | undefined) {
    this.current = this.first = first
    this.isPostgres = first.url.startsWith('postgres:')
    this.#pair = pair
  }

  async addUser(): Promise<this> {
    const login = this.isPostgres ? 'PASSWORD' : 'IDENTIFIED BY'
    await this.run(`CREATE USER ${nodeUser} ${login} '${this.#password}'`)
    return this
  }

  async create(name: string): Promise<void> {
    await this.run(`CREATE DATABASE ${name} ${this.isPostgres ? `OWNER ${nodeUser}` : ''}`)
    if (!this.isPostgres) await this.run(`GRANT ALL ON ${name}.* TO ${nodeUser}`)
  }

  /** The URL for the nodes, by default with all hosts. */
  urlOf(name: string, servers = [this.first, this.#pair?.standby]): string {
    const hosts = servers.flatMap((one) => (one ? `${one.host}:${one.port}` : []))
    return `${new URL(this.first.url).protocol}//${nodeUser}:${this.#password}@${hosts.join()}/${name}`
  }

  /** Kills the primary, and promotes the standby. */
  async failOver(): Promise<void> {
    await this.#pair!.failOver()
    this.current = this.#pair!.standby
  }

  /** Changes a setting of a running PostgreSQL server. */
  async configure(setting: string, value: string, server = this.current): Promise<void> {
    await this.run(`ALTER SYSTEM SET ${setting} = '${value}'`, '', server)
    await this.run('SELECT pg_reload_conf()', '', server)
  }

  /** Runs a statement as the administrator, and returns each row as a list. */
  async run(text: string, name = '', server = this.current): Promise<unknown[][]> {
    const url = name === '' ? server.url : new URL(`/${name}`, server.url).href
    const client = this.isPostgres ? new pg.Client(url) : await mysql.createConnection(url)
    // A fault may end this connection too, and the statement then rejects.
    const events: NodeJS.EventEmitter = client
    events.on('error', () => {})
    try {
      if (!(client instanceof pg.Client)) {
        return (await client.query({ sql: text, rowsAsArray: true }))[0] as unknown[][]
      }
      await client.connect()
      return (await client.query<unknown[]>({ text, rowMode: 'array' })).rows
    } finally {
      await client.end()
    }
  }

  /** The first column of a query, as text. A table that does not exist yet counts as empty. */
  async list(text: string, name: string, server = this.current): Promise<string[]> {
    try {
      return (await this.run(text, name, server)).map(([value]) => String(value))
    } catch (error) {
      if (['42P01', 'ER_NO_SUCH_TABLE'].includes((error as { code: string }).code)) return []
      throw error
    }
  }

  listTables(name: string, server = this.current): Promise<string[]> {
    const text = `SELECT table_name FROM information_schema.tables
      WHERE table_schema = '${this.isPostgres ? 'public' : name}' AND table_type = 'BASE TABLE'`
    return this.list(text, name, server)
  }

  /** The number of rows and a hash of them, for each table of a database. */
  async fingerprint(name: string, server: DatabaseServer): Promise<Record<string, string>> {
    const tables: Record<string, string> = {}
    for (const table of await this.listTables(name, server)) {
      const rows = await this.run(`SELECT * FROM ${table}`, name, server)
      const text = rows.map((row) => JSON.stringify(row)).toSorted()
      tables[table] =
        `${rows.length} rows, ${createHash('sha256').update(text.join()).digest('hex')}`
    }
    return tables
  }

  /** Ends the nodes' connections to PostgreSQL, and returns their number. */
  async killConnections(): Promise<number> {
    const text = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '${nodeUser}'`
    return (await this.run(text)).length
  }
}
