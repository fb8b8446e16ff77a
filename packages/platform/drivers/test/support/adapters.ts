/** The four drivers behind one interface, intercepted by a mode that only records statements. */
import type { SharedServer } from '@settee/databases/shared'
import * as mariadb from 'mariadb'
import mysql from 'mysql2'
import pg from 'pg'
import Cursor from 'pg-cursor'
import postgres from 'postgres'
import { interceptMysql } from '../../src/mysql/intercept.ts'
import type { ConnectAt } from '../../src/mysql/session.ts'
import type { SqlMode } from '../../src/postgres/mode.ts'
import { rawText } from '../../src/postgres/pg-driver.ts'
import { interceptPool } from '../../src/postgres/pg-pool.ts'
import { asPool } from '../../src/postgres/postgres-js/as-pg.ts'
import type { JsRoot } from '../../src/postgres/postgres-js/driver.ts'
import { interceptSql } from '../../src/postgres/postgres-js/intercept-sql.ts'

/** Called for each statement that reaches the mode. What it throws is the mode's refusal. */
export type OnStatement = (text: string, xid: string | undefined) => void

/** A pool of one connection. */
export interface Adapter extends AsyncDisposable {
  /** The rows as plain objects. */
  query(text: string): Promise<unknown[]>
  /** Reads with the driver's flow control until the first row, and leaves the rest unread. */
  readFirst(text: string): Promise<void>
}

export function mysqlMode(onStatement: OnStatement, isBuffered = false): ConnectAt {
  return () => ({
    isOpen: false,
    async handle(call) {
      onStatement(call.sql, call.xid)
      if (isBuffered) call.buffer()
      await call.run()
    },
    async release() {},
    reset() {},
  })
}

/** Runs statements itself, as AT mode runs changes, except those that a cursor reads. */
function postgresMode(onStatement: OnStatement): SqlMode {
  return {
    passesOnPool: async (_pool, { text }) => text.includes('generate_series'),
    async retryOnConflict(_xid, attempt) {
      const outcome = await attempt()
      if ('conflict' in outcome) throw outcome.conflict.error
      return outcome.result
    },
    openClient: (session) => ({
      isOpen: false,
      planOf: () => ({ kind: 'CHANGE' }),
      async handle(query, xid) {
        onStatement(query.text, xid)
        return { result: await session.query({ ...query, rowMode: 'array', types: rawText }) }
      },
      checkReads: async (text, xid) => onStatement(String(text), xid),
      fail() {},
      async rollBack() {},
    }),
  }
}

const plain = (rows: unknown): unknown[] =>
  Array.isArray(rows) ? Array.from(rows, (row) => ({ ...row })) : []

function firstRowOf(stream: NodeJS.ReadableStream): Promise<void> {
  return new Promise((resolve, reject) => {
    stream.on('error', reject).on('data', (row: object) => {
      if (!('seq' in row)) return
      stream.pause()
      resolve()
    })
  })
}

export function openMysql2(server: SharedServer, onStatement: OnStatement): Adapter {
  const { host, port, user, password } = server
  const options = { host, port, user, password, database: 'mysql', multipleStatements: true }
  const pool = mysql.createPool({ ...options, connectionLimit: 1 })
  interceptMysql(pool, mysqlMode(onStatement))
  let reader: mysql.PoolConnection | undefined
  return {
    query: async (text) => plain((await pool.promise().query(text))[0]),
    async readFirst(text) {
      reader = (await pool.promise().getConnection()).connection as never
      await firstRowOf(reader!.query(text).stream())
    },
    async [Symbol.asyncDispose]() {
      reader?.destroy()
      ;(reader as { stream?: { destroy(): void } } | undefined)?.stream?.destroy()
      await pool.promise().end()
    },
  }
}

export function openMariadb(server: SharedServer, onStatement: OnStatement): Adapter {
  const { host, port, user, password } = server
  const options = { host, port, user, password, database: 'mysql', multipleStatements: true }
  const pool = mariadb.createPool({ ...options, connectionLimit: 1 })
  interceptMysql(pool, mysqlMode(onStatement))
  let reader: mariadb.PoolConnection | undefined
  return {
    query: async (text) => plain(await pool.query(text)),
    async readFirst(text) {
      reader = await pool.getConnection()
      await firstRowOf(reader.queryStream(text))
    },
    async [Symbol.asyncDispose]() {
      reader?.destroy()
      await pool.end()
    },
  }
}

export function openPg(
  { host, port, user, password }: SharedServer,
  onStatement: OnStatement,
): Adapter {
  const pool = new pg.Pool({ host, port, user, password, database: 'postgres', max: 1 })
  interceptPool(pool, () => postgresMode(onStatement))
  let reader: pg.PoolClient | undefined
  return {
    query: async (text) => plain((await pool.query(text)).rows),
    async readFirst(text) {
      reader = await pool.connect()
      await reader.query(new Cursor(text)).read(1)
    },
    async [Symbol.asyncDispose]() {
      reader?.release(true)
      await pool.end()
    },
  }
}

export function openPostgresJs(
  { host, port, user, password }: SharedServer,
  onStatement: OnStatement,
): Adapter {
  const sql = postgres({ host, port, user, password, database: 'postgres', max: 1 })
  const root = sql as unknown as JsRoot
  interceptSql(postgresMode(onStatement), asPool(root), root)
  let reader: AsyncIterator<unknown> | undefined
  return {
    query: async (text) => plain(await sql.unsafe(text)),
    async readFirst(text) {
      reader = sql.unsafe(text).cursor(1)[Symbol.asyncIterator]()
      await reader.next()
    },
    async [Symbol.asyncDispose]() {
      await reader?.return?.()
      await sql.end()
    },
  }
}
