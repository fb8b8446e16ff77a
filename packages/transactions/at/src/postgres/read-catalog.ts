/** What the tracking of reads needs to know about a PostgreSQL database. */
import { quoteIdentifier, type Connection } from '@settee/drivers/internal/postgres'
import { anyName } from '@settee/tx/internal/resource'
import { escapeKey } from '../lock-keys.ts'
import type { ReadTable } from '../reads/read-rows.ts'
import type { ReadCatalog, ReadingPlan } from '../reads/read-tracker.ts'
import { readSource } from './catalog/routine-source.ts'
import type { TableCache } from './catalog/table-cache.ts'
import type { Table } from './catalog/table.ts'
import { queryRows } from './internal-query.ts'
import { keyReaderOf, readKeyPart } from './lock-first/key-text.ts'
import { referenceOf } from './plan.ts'

export function createReadCatalog(tables: TableCache): ReadCatalog<Connection> {
  return {
    async findTable(connection, name) {
      const table = await tables.byName(connection, referenceOf(name))
      return table && !table.isView ? describe(table.root ?? table, name.schema) : undefined
    },
    findIndirectTables: async (connection, plan) => [
      ...(await findIndirectTables(tables, connection, plan)),
      ...(await findAmbiguousTables(connection, plan)),
    ],
  }
}

/** @param schema undefined if the session's search_path decides, which may be that of any tenant. */
function describe(table: Table, schema: string | undefined): ReadTable {
  const key = table.columns.filter(({ isPrimaryKey }) => isPrimaryKey)
  const readers = key.map(keyReaderOf)
  const uniqueKeys = table.valueKeys
    .filter(({ kind, predicate }) => kind === 'unique' && predicate === undefined)
    .map(({ columns }) => columns.map((index) => table.columns[index]!))
  const derived = table.columns.flatMap((one) => (one.isGenerated ? [one.name.toLowerCase()] : []))
  return {
    name: schema === undefined ? withoutSchema(table.name) : table.name,
    key: key.map(({ name }) => ({ name, resultName: name })),
    uniqueKeys: [key, ...uniqueKeys].map((columns) => columns.map(({ name }) => name)),
    lockKeysOf(values) {
      const texts = readers.map((read, i) => read && readKeyPart(read, values[i]))
      return texts.includes(undefined) ? undefined : [escapeKey(texts.join('_'))]
    },
    isDerived: (column) => derived.includes(column),
    hasHiddenCondition: table.hasRowSecurity,
  }
}

function withoutSchema(name: string): string {
  return name.replace(/^(?:"(?:[^"]|"")*"|[^".]*)\./, '')
}

const ambiguousSql = `SELECT c.relname::pg_catalog.text FROM pg_catalog.pg_class c
LEFT JOIN pg_catalog.pg_constraint k ON k.conrelid = c.oid AND k.contype = 'p'
WHERE c.relname = ANY ($1::pg_catalog.text[]::pg_catalog.name[]) AND c.relkind IN ('r', 'p')
GROUP BY 1 HAVING pg_catalog.count(DISTINCT pg_catalog.concat(pg_catalog.pg_get_constraintdef(k.oid))) > 1`

/** Returns the names that stand for tables with different keys, depending on the search_path. */
async function findAmbiguousTables(
  connection: Connection,
  { sources = [] }: ReadingPlan,
): Promise<readonly string[]> {
  const names = sources.flatMap(({ schema, name }) => (schema === undefined ? [name] : []))
  if (names.length === 0) return []
  return (await queryRows(connection, ambiguousSql, [names])).map(([name]) => name!)
}

const tablesSql = `SELECT oid FROM pg_catalog.pg_class
WHERE relname = ANY ($1::pg_catalog.text[]::pg_catalog.name[]) AND relkind IN ('r', 'p') AND oid >= 16384`

/** Takes every word of the views, policies and functions for a table that has this name. */
async function findIndirectTables(
  tables: TableCache,
  connection: Connection,
  { calls }: ReadingPlan,
): Promise<readonly string[]> {
  const text = calls.map(({ name, isRelation }) => quoteIdentifier(name) + (isRelation ? '' : '()'))
  const { sources } = await tables.routines.follow(connection, readSource(text.join(', ')))
  const words = new Set(sources.slice(1).flatMap(({ names }) => [...names]))
  if (words.size === 0) return []
  if (words.has('execute')) return [anyName]
  const names = new Set<string>()
  for (const [oid] of await queryRows(connection, tablesSql, [[...words]])) {
    const table = await tables.byOid(connection, Number(oid))
    names.add((table.root ?? table).name)
  }
  return [...names]
}
