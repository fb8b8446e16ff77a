/**
 * Opens a service's database: SQLite, PostgreSQL or MariaDB. The services use the same small
 * interface for all three, with PostgreSQL's placeholders (`$1`).
 */
import { at as atMysql } from '@settee/at/mysql'
import { at as atPostgres } from '@settee/at/postgres'
import { at as atSqlite } from '@settee/at/sqlite'
import { createRequire } from 'node:module'
import { DatabaseSync } from 'node:sqlite'
import type { AppContext } from '@settee/boot'
import { transactions } from '@settee/tx'
import { xa as xaMysql } from '@settee/xa/mysql'
import { xa as xaPostgres } from '@settee/xa/postgres'
import type * as Mysql from 'mysql2/promise'
import type * as Pg from 'pg'
import { createMysqlDatabase } from './mysql-database.ts'
import type { Database } from './queries.ts'
import { shardOrders } from './shards.ts'

/** Drivers are loaded on demand, so a run on SQLite needs none installed. */
const require = createRequire(import.meta.url)

/** The size of each service's connection pool. */
const connectionLimit = 20
const databaseKey = Symbol('database')

/**
 * Opens the database of this process. DATABASE_URL is `sqlite:/path/to/file`, `postgres://…` or
 * `mysql://…`; several URLs separated by spaces are the shards of the orders. A global rollback
 * undoes the changes from an undo log (AT), or in the database server with DATABASE_MODE=xa.
 */
export function openDatabase(ctx: AppContext): Database {
  // All modules of a service share one pool.
  return ctx.share(databaseKey, () => ({ value: connect(ctx), instance: {} }))
}

function connect(ctx: AppContext): Database {
  const tx = transactions(ctx)
  const url = process.env['DATABASE_URL'] ?? ''
  if (url.startsWith('sqlite:')) return atSqlite(tx, new DatabaseSync(url.slice('sqlite:'.length)))
  const isXa = process.env['DATABASE_MODE'] === 'xa'
  if (url.startsWith('mysql:')) {
    const { createPool } = require('mysql2/promise') as typeof Mysql
    const pool = createPool({ uri: url, connectionLimit })
    return createMysqlDatabase(isXa ? xaMysql(tx, pool) : atMysql(tx, pool))
  }
  const { Pool } = require('pg') as typeof Pg
  const pools = url.split(' ').map((connectionString) => {
    const pool = new Pool({ connectionString, max: connectionLimit })
    // Without a listener, an error on an idle connection would crash the process.
    pool.on('error', () => {})
    return isXa ? xaPostgres(tx, pool) : atPostgres(tx, pool)
  })
  return (pools.length === 1 ? pools[0] : shardOrders(tx, pools)) as Database
}
