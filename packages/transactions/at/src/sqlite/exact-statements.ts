/**
 * Statements that read integers as bigint, so that no value is rounded. Without that, even `run`
 * fails when the last inserted rowid exceeds the safe integer range.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite'

export function prepareExact(database: DatabaseSync, sql: string): StatementSync {
  return database.prepare(sql, { readBigInts: true })
}

/** As {@link prepareExact}, with each row as an array. */
export function prepareExactArrays(database: DatabaseSync, sql: string): StatementSync {
  return database.prepare(sql, { readBigInts: true, returnArrays: true })
}
