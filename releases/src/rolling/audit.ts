/** The tables of the rolling upgrade's load, and the audit of what they hold. */
import { postgresUndoLogDdl } from '@settee/at/postgres'
import type pg from 'pg'
import { postgresBarrierDdl } from 'settee'

/** Nothing but the audit keeps `effects` free of duplicates. */
const tables = `CREATE TABLE accounts (id INT PRIMARY KEY, balance INT);
  INSERT INTO accounts SELECT generate_series(0, 7), 0;
  CREATE TABLE effects (number SERIAL PRIMARY KEY, kind TEXT, id TEXT);
  CREATE TABLE outcomes (kind TEXT, id TEXT, outcome TEXT)`

/** Each query lists the violations of one rule. */
const transferRules: Readonly<Record<string, string>> = {
  'acknowledged but lost': `SELECT id FROM outcomes LEFT JOIN effects USING (kind, id)
    WHERE outcome = 'done' AND number IS NULL`,
  'done twice': `SELECT kind || ' ' || id AS id FROM effects GROUP BY kind, id HAVING count(*) > 1`,
  'done in spite of a rollback': `SELECT id FROM outcomes JOIN effects USING (id)
    WHERE outcome = 'refused'`,
  'a transfer without all of its row, message and job': `SELECT id FROM effects
    WHERE id LIKE 'transfer-%' GROUP BY id HAVING count(DISTINCT kind) <> 3`,
  'a balance that differs from its transfers': `SELECT id FROM accounts
    WHERE balance <> (id % 2 * 2 - 1) * (SELECT count(*) FROM effects
      WHERE kind = 'transfer' AND split_part(effects.id, '-', 3)::int = accounts.id / 2)`,
  'an undo log that is left': 'SELECT xid AS id FROM undo_log WHERE log_status = 0',
}

export async function createTables(pool: pg.Pool): Promise<void> {
  for (const ddl of [postgresUndoLogDdl(), postgresBarrierDdl(), tables]) await pool.query(ddl)
}

export async function findViolations(pool: pg.Pool, rules = transferRules): Promise<string[]> {
  const violations: string[] = []
  for (const [rule, sql] of Object.entries(rules)) {
    const { rows } = await pool.query<{ id: string }>(`${sql} LIMIT 10`)
    violations.push(...rows.map(({ id }) => `${rule}: ${id}`))
  }
  return violations
}

export async function countEffects(pool: pg.Pool, kind: string, idPattern = '%'): Promise<number> {
  const sql = 'SELECT count(*)::int FROM effects WHERE kind = $1 AND id LIKE $2'
  return (await pool.query<{ count: number }>(sql, [kind, idPattern])).rows[0]!.count
}

/** Such as `transfer done 812, transfer refused 203`. */
export async function describeOutcomes(pool: pg.Pool): Promise<string> {
  const sql = `SELECT concat_ws(' ', kind, outcome, count(*)) AS line FROM outcomes
    GROUP BY kind, outcome ORDER BY 1`
  return (await pool.query<{ line: string }>(sql)).rows.map(({ line }) => line).join(', ')
}
