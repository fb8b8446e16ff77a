/**
 * An application with its own PostgreSQL database, which uses the barrier as the guide describes.
 * As a program: `node stock-app.ts DATABASE_URL PORT`.
 */
import { readFileSync } from 'node:fs'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import pg from 'pg'

const guide = new URL('../../../../../docs/runtime/transactions.md', import.meta.url)

/** Returns the guide's code blocks in one language. */
export function readGuideBlocks(language: string): string[] {
  const blocks = readFileSync(guide, 'utf8').matchAll(/^```(\w+)\n(.*?)^```$/gms)
  return [...blocks].filter((block) => block[1] === language).map((block) => block[2]!)
}

export async function createStock(pool: pg.Pool): Promise<void> {
  await pool.query(readGuideBlocks('sql')[0]!)
  await pool.query('CREATE TABLE stock AS SELECT 10 AS free, 0 AS held, 0 AS sold')
}

/** Returns the counts of free, held and sold items. */
export async function readStock(pool: pg.Pool): Promise<number[]> {
  return Object.values((await pool.query('SELECT free, held, sold FROM stock')).rows[0])
}

const changes: Readonly<Record<string, string>> = {
  '/stock/reserve': 'free = free - 1, held = held + 1',
  '/stock/confirm': 'held = held - 1, sold = sold + 1',
  '/stock/cancel': 'held = held - 1, free = free + 1',
  '/accounts/debit': 'free = free - 1',
  '/accounts/refund': 'free = free + 1',
}

/** Returns the status of the response. */
export async function handleStock(
  pool: pg.Pool,
  path: string,
  headers: IncomingHttpHeaders,
): Promise<number> {
  if (changes[path] === undefined) return 404
  const keys = ['barrier-id', 'barrier-label', 'barrier-phase'].map((name) => headers[name])
  const db = await pool.connect()
  try {
    await db.query('BEGIN')
    const { rows } = await db.query('SELECT settee_barrier_enter($1, $2, $3) AS is_due', keys)
    if (rows[0].is_due) await db.query(`UPDATE stock SET ${changes[path]}`)
    await db.query('COMMIT')
    return 200
  } catch {
    await db.query('ROLLBACK')
    return 500
  } finally {
    db.release()
  }
}

if (import.meta.main) {
  const pool = new pg.Pool({ connectionString: process.argv[2] })
  createServer(async ({ url, headers }, response) => {
    const status = await handleStock(pool, url!, headers)
    // The work has committed, but its response never arrives.
    if (url === process.env['SILENT_PATH']) return
    response.writeHead(status).end()
  }).listen(Number(process.argv[3]), '127.0.0.1')
}
