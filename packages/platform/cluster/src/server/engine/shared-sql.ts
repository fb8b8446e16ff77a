/**
 * The statements that serve several journals at once. Each repeats one SELECT for every journal, so
 * each journal has its own fence. They skip a locked lease instead of waiting for it. Therefore one
 * journal cannot delay the others, and two nodes cannot deadlock.
 */
import type { Dialect } from '../database/dialect.ts'
import { buildReadLeaseSql, fromBatches } from '../database/journal-reader.ts'

/**
 * The values of each journal:
 *
 * - `append`: checksum, bytes, number of the previous batch, journal, epoch, leader.
 * - `findAppended`: the same without the bytes and the leader.
 * - `renew`: acknowledged batch, checkpoint, journal, epoch, leader, journal, acknowledged batch.
 *   It skips a lease that has another checkpoint.
 * - `readLease`: see `readLeaseValues`.
 */
export type SharedSqlKind = 'append' | 'findAppended' | 'renew' | 'readLease'

const insertBatches = 'INSERT INTO settee_batch (cluster, number, epoch, checksum, bytes)'
const fence = 'l.cluster = ? AND l.epoch = ? AND l.leader = ?'
const fromLeaseAndBatch = `FROM settee_lease l
  JOIN settee_batch b ON b.cluster = l.cluster AND b.number = ? WHERE ${fence}`
const fromRenewableLease = `FROM settee_lease l WHERE l.checkpoint = ? AND ${fence}
  AND (SELECT 1 ${fromBatches} AND number = ?) = 1`
const sameFence = 'u.cluster = r.cluster AND u.epoch = r.epoch AND u.leader = r.leader'

/** Each statement returns a row for each journal that it has served. */
export function buildPostgresSql(kind: SharedSqlKind, count: number, dialect: Dialect): string {
  // OFFSET 0 forces a lookup for each journal, whatever size the tables have when the plan is made.
  const repeat = (types: string, select: string, lock = ''): string => {
    let column = 0
    const row = `(${types.replaceAll(/\w+/g, '?::$&')})`
    return `SELECT one.* FROM (VALUES ${Array(count).fill(row).join()}) v,
      LATERAL (${select.replaceAll('?', () => `v.column${++column}`)} OFFSET 0 ${lock}) one`
  }
  if (kind === 'readLease')
    return repeat('text, int8, text, text, int8, text', buildReadLeaseSql(dialect))
  if (kind === 'append') {
    const rows = repeat(
      'int8, bytea, int8, text, int8, text',
      `SELECT l.cluster, b.number + 1, l.epoch, ?, ? ${fromLeaseAndBatch} AND ${dialect.isPrimary}`,
      'FOR SHARE OF l SKIP LOCKED',
    )
    return `${insertBatches} ${rows} RETURNING cluster`
  }
  const rows = repeat(
    'int8, text, text, int8, text, text, int8',
    `SELECT cluster, epoch, leader, ? AS acknowledged ${fromRenewableLease} AND ${dialect.isPrimary}`,
    'FOR NO KEY UPDATE SKIP LOCKED',
  )
  return `UPDATE settee_lease u SET beat = u.beat + 1, acknowledged = r.acknowledged
    FROM (${rows}) r WHERE ${sameFence} RETURNING u.cluster`
}

/** The writes return only a count. They need MySQL 8.0 or MariaDB 10.6. */
export function buildMysqlSql(kind: SharedSqlKind, count: number, dialect: Dialect): string {
  const repeat = (select: string): string => Array(count).fill(`(${select})`).join(' UNION ALL ')
  if (kind === 'readLease') return repeat(buildReadLeaseSql(dialect))
  if (kind === 'findAppended') {
    return repeat(`SELECT cluster FROM settee_batch
      WHERE checksum = ? AND number = ? + 1 AND cluster = ? AND epoch = ?`)
  }
  if (kind === 'append') {
    // COALESCE gives the value the column's type. With a cast, MySQL silently cuts it at 64 KiB.
    const rows = repeat(`SELECT l.cluster, b.number + 1, l.epoch, CAST(? AS SIGNED),
      COALESCE(?, b.bytes) ${fromLeaseAndBatch} AND ${dialect.isPrimary}
      /*!80001 FOR SHARE */ /*M! LOCK IN SHARE MODE */ SKIP LOCKED`)
    return `${insertBatches} ${rows}`
  }
  const rows = repeat(`SELECT cluster, epoch, leader, CAST(? AS SIGNED) AS acknowledged
    ${fromRenewableLease} AND ${dialect.isPrimary} FOR UPDATE SKIP LOCKED`)
  // A scan of the table would wait for the leases that were skipped.
  return `UPDATE (${rows}) r STRAIGHT_JOIN settee_lease u FORCE INDEX (PRIMARY) ON ${sameFence}
    SET u.beat = u.beat + 1, u.acknowledged = r.acknowledged`
}
