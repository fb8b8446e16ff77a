/** The tables of the payments, and the audit of what they hold. */
import type pg from 'pg'
import { findViolations } from './audit.ts'

const tables = `CREATE TABLE payments (id TEXT PRIMARY KEY, scenario TEXT);
  CREATE TABLE payment_effects (id TEXT, kind TEXT, token TEXT, application TEXT);
  CREATE TABLE hold AS SELECT unnest(ARRAY['sleep', 'credit', 'refund']) AS kind`

const rules = {
  'not each effect of a payment once': `SELECT concat_ws(' ', id, kinds) AS id FROM payments
    FULL JOIN (SELECT id, string_agg(kind, ' ' ORDER BY kind) AS kinds
      FROM payment_effects GROUP BY id) AS done USING (id)
    WHERE kinds IS DISTINCT FROM CASE WHEN scenario IN ('dormant', 'compensating') THEN 'debit refund'
      WHEN scenario IS NOT NULL THEN 'credit debit statement' END ORDER BY 1`,
  'a recorded step that ran again': `SELECT id FROM payment_effects
    GROUP BY id HAVING count(DISTINCT token) > 1`,
}

export async function createPaymentTables(pool: pg.Pool): Promise<void> {
  await pool.query(tables)
}

export function findPaymentViolations(pool: pg.Pool): Promise<string[]> {
  return findViolations(pool, rules)
}

/** The number of payments whose last step has run in `application`. */
export async function countStatements(pool: pg.Pool, application: string): Promise<number> {
  const sql = `SELECT count(*)::int FROM payment_effects WHERE kind = 'statement' AND application = $1`
  return (await pool.query<{ count: number }>(sql, [application])).rows[0]!.count
}
