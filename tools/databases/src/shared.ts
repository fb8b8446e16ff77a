/**
 * One PostgreSQL, one MySQL and one MariaDB server for a whole test run.
 *
 * The test runner starts each server when the first test process asks for it over the IPC channel.
 * A process that the runner did not start gets a private server instead, so a test file also runs
 * by itself.
 *
 * Other test files use the same server at the same time. A test that kills the server, changes its
 * settings or users, or stalls a connection needs a private one: `startPostgres`,
 * `startMysqlFamily`.
 */
import type { ChildProcess } from 'node:child_process'
import { messageOf } from '@settee/kit'
import pg from 'pg'
import { watchSockets } from './closing-sockets.ts'
import { startMariadb } from './mariadb.ts'
import { mysqlFlavour } from './mysql-flavour.ts'
import { startMysql } from './mysql.ts'
import { clearPostgresVariables, startPostgres } from './postgres.ts'
import { databaseError, type DatabaseServer } from './server.ts'

/** Access to a server without control over its process. `stop` ends only this use of it. */
export type SharedServer = Omit<DatabaseServer, 'pid' | 'kill' | 'killAndRestart'>

export interface SharedPostgres extends SharedServer {
  /** Creates another database, which `stop` drops too. Its name must be unique in the run. */
  createDatabase(name: string): Promise<void>
}

const mysqlArguments = ['--max-connections=500', '--innodb-lock-wait-timeout=5']

const starters = {
  // With "$user" in the search path, a schema "settee" would become the default of the user.
  postgres: () =>
    startPostgres({ args: ['-c', 'max_connections=500', '-c', 'search_path=public'] }),
  mysql: () => startMysql({ args: mysqlArguments }),
  mariadb: () => startMariadb({ args: mysqlArguments }),
} as const

type Kind = keyof typeof starters
type Login = Omit<SharedServer, 'stop'>

interface Request {
  readonly type: 'database'
  readonly kind: Kind
}

type Answer = Request & ({ readonly login: Login } | { readonly failure: string })

/** Holds the process id of the runner, so that only its direct children ask it. */
const providerVariable = 'DATABASE_PROVIDER_PID'

let nameCount = 0

/** A database name that no other process of the run uses. */
export function uniqueDatabaseName(prefix: string): string {
  return `${prefix}_${process.pid}_${++nameCount}`
}

/** A new database on the run's PostgreSQL; `url` names it, and `stop` drops it. */
export async function sharePostgres(): Promise<SharedPostgres> {
  clearPostgresVariables()
  const server = await share('postgres')
  const sockets = watchSockets(server.port)
  const names: string[] = []
  async function createDatabase(name: string): Promise<void> {
    await administer(server, [`CREATE DATABASE ${pg.Client.prototype.escapeIdentifier(name)}`])
    names.push(name)
  }
  const first = uniqueDatabaseName('test')
  await createDatabase(first)
  return {
    ...loginOf(server),
    url: new URL(first, server.url).href,
    createDatabase,
    async stop() {
      const drops = names
        .splice(0)
        .map((name) => `DROP DATABASE ${pg.Client.prototype.escapeIdentifier(name)} WITH (FORCE)`)
      try {
        // FORCE would send an error to a connection that `pool.end()` has not yet closed.
        await sockets.finish()
        if (drops.length > 0) await administer(server, drops)
      } finally {
        await server.stop()
      }
    },
  }
}

/**
 * The run's MySQL or MariaDB, as selected by {@link mysqlFlavour}. Its lock wait timeout is 5 s.
 * The caller creates its databases, named by {@link uniqueDatabaseName}; they are removed with the
 * server.
 */
export function shareMysqlFamily(): Promise<SharedServer> {
  return share(mysqlFlavour())
}

/** As {@link shareMysqlFamily}, for tests of what only MySQL has. */
export function shareMysql(): Promise<SharedServer> {
  return share('mysql')
}

/** As {@link shareMysqlFamily}, for tests of what only MariaDB has. */
export function shareMariadb(): Promise<SharedServer> {
  return share('mariadb')
}

/** The runner's side: starts servers on demand for the test processes that it is given. */
export class ServerProvider {
  readonly #servers = new Map<Kind, Promise<DatabaseServer>>()

  /** Create it before the test processes, which inherit a variable from this process. */
  constructor() {
    process.env[providerVariable] = String(process.pid)
  }

  serve(child: ChildProcess): void {
    child.on('message', (message) => {
      if (!isAboutDatabase(message)) return
      // The callback takes the error when the test process has ended in the meantime.
      void this.#answer(message).then((answer) => child.send(answer, () => {}))
    })
  }

  async stop(): Promise<void> {
    await Promise.allSettled([...this.#servers.values()].map(async (one) => (await one).stop()))
  }

  async #answer(request: Request): Promise<Answer> {
    const starting = this.#servers.get(request.kind) ?? starters[request.kind]()
    this.#servers.set(request.kind, starting)
    try {
      return { ...request, login: loginOf(await starting) }
    } catch (error) {
      return { ...request, failure: messageOf(error) }
    }
  }
}

async function share(kind: Kind): Promise<SharedServer> {
  if (process.env[providerVariable] !== String(process.ppid) || !process.connected) {
    return starters[kind]()
  }
  const answer = await askProvider(kind)
  if ('failure' in answer) throw databaseError('SETTEE_DATABASE_NOT_STARTED', answer.failure)
  return { ...answer.login, stop: async () => {} }
}

function askProvider(kind: Kind): Promise<Answer> {
  return new Promise((resolve) => {
    // The IPC channel of a test process does not keep it alive.
    const keepAlive = setInterval(() => {}, 60_000)
    process.on('message', function receive(message) {
      if (!isAboutDatabase(message) || message.kind !== kind) return
      process.off('message', receive)
      clearInterval(keepAlive)
      resolve(message as Answer)
    })
    process.send!({ type: 'database', kind } satisfies Request)
  })
}

function isAboutDatabase(message: unknown): message is Request {
  return (message as Partial<Request> | null)?.type === 'database'
}

function loginOf({ host, port, user, password, url }: Login): Login {
  return { host, port, user, password, url }
}

async function administer(server: Login, statements: readonly string[]): Promise<void> {
  const client = new pg.Client({ connectionString: server.url })
  await client.connect()
  try {
    for (const statement of statements) await client.query(statement)
  } finally {
    await client.end()
  }
}
