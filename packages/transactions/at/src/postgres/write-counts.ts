/**
 * Finds out which tables some work has written, from the statistics that the server keeps for the
 * session. They include the writes of cascades, triggers and functions, and those that a savepoint
 * has rolled back. They may also include earlier transactions, so only differences count.
 */
import type { Connection } from '@settee/drivers/internal/postgres'
import { captureSchema } from './capture/names.ts'
import { fingerprintSql } from './catalog/table-version.ts'
import { queryJson } from './internal-query.ts'

export interface WriteCount {
  readonly oid: number
  /** The root of the table's partition tree, or the table itself. */
  readonly rootOid: number
  readonly name: string
  readonly fingerprint: string
  readonly inserted: number
  readonly updated: number
  readonly deleted: number
}

/** The catalog's tables are included, so that TRUNCATE, DDL and large objects show too. */
const countsSql = (details: string): string => `
SELECT pg_catalog.to_json(ARRAY(SELECT pg_catalog.to_json(w) FROM (
  SELECT c.oid::int8, pg_catalog.pg_stat_get_xact_tuples_inserted(c.oid) AS inserted,
    pg_catalog.pg_stat_get_xact_tuples_updated(c.oid) AS updated,
    pg_catalog.pg_stat_get_xact_tuples_deleted(c.oid) AS deleted${details}
  FROM pg_catalog.pg_class c WHERE c.relkind IN ('r', 'm') AND c.relpersistence <> 't'
    AND c.relnamespace IS DISTINCT FROM (SELECT pg_catalog.to_regnamespace('${captureSchema}'))) w
  WHERE inserted + updated + deleted <> 0))::text
WHERE pg_catalog.current_setting('track_counts') = 'on'`

const beforeSql = countsSql('')
const afterSql = countsSql(`, c.oid::regclass::text AS name,
    COALESCE(pg_catalog.pg_partition_root(c.oid)::oid, c.oid)::int8 AS "rootOid",
    ${fingerprintSql('c.oid')} AS fingerprint`)

function readCounts(client: Connection, text: string): Promise<WriteCount[] | undefined> {
  return queryJson({ query: (query) => client.query({ ...query, prepare: true }) }, text)
}

/**
 * Starts counting, inside a transaction.
 * @returns a function that lists the writes since then; undefined if `track_counts` is off.
 */
export async function countWrites(
  client: Connection,
): Promise<(() => Promise<readonly WriteCount[]>) | undefined> {
  const earlierCounts = await readCounts(client, beforeSql)
  if (earlierCounts === undefined) return undefined
  const byOid = new Map(earlierCounts.map((count) => [count.oid, count]))
  return async () =>
    (await readCounts(client, afterSql))!.flatMap((count) => {
      const earlier = byOid.get(count.oid)
      const inserted = count.inserted - (earlier?.inserted ?? 0)
      const updated = count.updated - (earlier?.updated ?? 0)
      const deleted = count.deleted - (earlier?.deleted ?? 0)
      return inserted || updated || deleted ? [{ ...count, inserted, updated, deleted }] : []
    })
}
