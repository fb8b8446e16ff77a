/** What the tracking of reads needs to know about a MySQL or MariaDB database. */
import type { BoundValue, MysqlSession } from '@settee/drivers/internal/mysql'
import { reportsOnPreviousStatement } from '@settee/drivers/internal/mysql-statements'
import { anyName, parseLockKeys } from '@settee/tx/internal/resource'
import { lockKeysOf } from '../lock-keys.ts'
import type { ReadTable } from '../reads/read-rows.ts'
import type { ReadCatalog } from '../reads/read-tracker.ts'
import type { TableName } from '../reads/statement-reads.ts'
import { imageOf } from './images.ts'
import { readKeyValue } from './named-keys.ts'
import type { TableCache } from './table-meta.ts'
import type { Table } from './table.ts'

/** @param resourceId that of the pool. */
export function createReadCatalog(
  tables: TableCache,
  resourceId: string,
): ReadCatalog<MysqlSession> {
  // The login may be unable to describe a table that it can read. The whole table then counts.
  const load = (session: MysqlSession, { name, schema }: TableName): Promise<Table | undefined> =>
    tables.byName(session, name, schema).catch(() => undefined)
  return {
    scopeOf: async (session) => (await session.state()).database ?? '',
    async findTable(session, name) {
      const table = await load(session, name)
      return table && !table.isView ? describe(table, resourceId) : undefined
    },
    async findIndirectTables(session, { sources = [], calls }) {
      for (const source of sources) {
        const table = await load(session, source)
        if (table?.isView) return [anyName]
      }
      return (await callsStoredFunction(session, calls)) ? [anyName] : []
    },
  }
}

async function callsStoredFunction(
  session: MysqlSession,
  calls: readonly TableName[],
): Promise<boolean> {
  const names = calls.map(({ name }) => name).filter((name) => !reportsOnPreviousStatement(name))
  if (names.length === 0) return false
  const { rows } = await session.run(
    "SELECT 1 FROM information_schema.ROUTINES WHERE ROUTINE_TYPE = 'FUNCTION' AND " +
      `ROUTINE_SCHEMA <> 'sys' AND ROUTINE_NAME IN (${names.map(() => '?').join(', ')})`,
    names,
  )
  return rows.length > 0
}

function describe(table: Table, resourceId: string): ReadTable {
  const { name, schema, primaryKey, columns } = table
  const ownName = /^`?[^.]*\.(.*)/.exec(name)?.[1]
  const derived = columns.filter((one) => one.isGenerated || one.isOnUpdate)
  return {
    name,
    key: primaryKey.map((one) => ({ name: one.name.toLowerCase(), resultName: one.name })),
    uniqueKeys: table.uniqueKeys.map((key) =>
      key.isPartial ? [] : key.columns.map((one) => one.name.toLowerCase()),
    ),
    hasLooseKeys: primaryKey.some((one) => one.hasInsensitiveCollation),
    home:
      ownName === undefined
        ? undefined
        : { resourceId: resourceId.replace(/[^/]*$/, () => schema), name: ownName },
    lockKeysOf(values) {
      const key = primaryKey.map((column, i) => readKeyValue(column, values[i] as BoundValue))
      // The server prints such a column with leading zeros.
      if (key.includes(undefined) || /\bzerofill\b/i.test(table.definition)) return undefined
      return parseLockKeys(lockKeysOf([imageOf(table, primaryKey, [key.map(String)])]))[0]?.keys
    },
    isDerived: (column) => derived.some((one) => one.name.toLowerCase() === column),
  }
}
