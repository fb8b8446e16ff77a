/** A copy of a PostgreSQL database, which later takes the place of the original. */
import { nodeUser, type Database } from './database.ts'
import { eventually } from './poll.ts'

/** Returns the function that restores the copy. Both steps end the connections to the database. */
export async function copyDatabase(database: Database, name: string): Promise<() => Promise<void>> {
  await database.run(`ALTER DATABASE ${name} ALLOW_CONNECTIONS false`)
  await eventually('a copy of the database', async () => {
    await database.run(
      `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '${name}'`,
    )
    await database.run(`CREATE DATABASE older TEMPLATE ${name} OWNER ${nodeUser}`)
  })
  await database.run(`ALTER DATABASE ${name} ALLOW_CONNECTIONS true`)
  return async () => {
    await database.run(`DROP DATABASE ${name} WITH (FORCE)`)
    await database.run(`ALTER DATABASE older RENAME TO ${name}`)
  }
}
