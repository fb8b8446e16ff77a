/** Reads the leases of a cluster's journals, for the engine and for the comparison of servers. */
import type { LeaseView } from '../../core/engine.ts'
import type { JournalReader } from '../../core/primary.ts'
import type { Dialect, Queryable, Row } from './dialect.ts'
import { DatabaseFailure, toFailure } from './failure.ts'

export const fromBatches = 'FROM settee_batch WHERE cluster = ?'

/** Its values come from {@link readLeaseValues}. */
export function buildReadLeaseSql(dialect: Dialect): string {
  return `SELECT ${dialect.isPrimary} AS is_primary,
      cluster, epoch, leader, address, beat, acknowledged, checkpoint, history, loss,
      (${dialect.selectEnd('MIN', `${fromBatches} AND number >= ?`)}) AS first,
      (${dialect.selectEnd('MAX', fromBatches)}) AS last,
      (SELECT checksum ${fromBatches} AND number = ?) AS checksum FROM settee_lease WHERE cluster = ?`
}

/** @param minNumber no stored batch has a lower number. */
export function readLeaseValues(journal: string, minNumber: number, number: number): unknown[] {
  return [journal, minNumber, journal, journal, number, journal]
}

export function toLeaseView(row: Row): LeaseView {
  return {
    epoch: Number(row['epoch']),
    leader: row['leader'] as string,
    address: row['address'] as string,
    beat: Number(row['beat']),
    acknowledged: Number(row['acknowledged']),
    checkpoint: row['checkpoint'] as string,
    history: Number(row['history']),
    loss: row['loss'] as string,
    first: Number(row['first']),
    last: Number(row['last']),
    sum: row['checksum'] === null ? undefined : Number(row['checksum']),
  }
}

export function demotedFailure(): DatabaseFailure {
  return new DatabaseFailure('standby', 'its server is no longer the primary')
}

/** @param cluster the name of the main journal; those of the partitions add a dot and a number. */
export function createJournalReader(
  database: Queryable,
  dialect: Dialect,
  cluster: string,
): JournalReader {
  const query = async (text: string, values: readonly unknown[]): Promise<readonly Row[]> => {
    const { rows } = await database.query(text, values).catch((error: unknown) => {
      throw toFailure(error, (cause) => dialect.problemOf(cause))
    })
    if (rows.some((row) => !row['is_primary'])) throw demotedFailure()
    return rows
  }
  return {
    async listJournals() {
      const text = `SELECT ${dialect.isPrimary} AS is_primary, cluster, secret FROM settee_lease
        WHERE cluster = ? OR cluster LIKE ?`
      const rows = await query(text, [cluster, `${cluster}.%`]).catch((error: DatabaseFailure) => {
        if (error.problem !== 'noTable') throw error
        return []
      })
      return new Map(rows.map((row) => [row['cluster'] as string, row['secret'] as string]))
    },
    async readLease(journal, number) {
      const [row] = await query(buildReadLeaseSql(dialect), readLeaseValues(journal, 0, number))
      if (row === undefined) throw new DatabaseFailure('away', `the lease of ${journal} is gone`)
      return toLeaseView(row)
    },
  }
}
