/** Derives from a table's constraints which values get global locks (../../constraint-locks.ts). */
import { quoteIdentifier } from '@settee/drivers/internal/postgres'
import type { KeyValue } from '../../constraint-locks.ts'
import type { RawRow } from '../internal-query.ts'
import type { CatalogEntry, ColumnEntry, ForeignKeyEntry, IndexEntry } from './catalog-query.ts'
import { readSource } from './routine-source.ts'
import { columnIndexes, type Column, type KeyPart, type ValueKey } from './table.ts'

const numberTypes = ['int2', 'int4', 'int8', 'oid', 'numeric']
const textTypes = ['text', 'varchar', 'bpchar', 'char', 'name', 'citext']

/**
 * Types whose text is the same in all sessions, after {@link keyText} and the undo log have
 * normalised it. Other types cannot identify a row, because one row could have two lock keys.
 */
export const keyTypes: ReadonlySet<string> = new Set([
  ...numberTypes,
  ...textTypes,
  ...'float4 float8 bool bytea uuid bit varbit pg_lsn ltree inet cidr macaddr macaddr8'.split(' '),
  ...'date time timetz timestamp timestamptz'.split(' '),
  'kind e',
])

/** Further types for which the server has a hash function that respects their equality. */
const hashedTypes =
  /^(?:interval|jsonb|(?:int[48]|num|ts|tstz|date)range|_(?:int[248]|text|varchar|uuid))$/

/** Normalises a key's value, so that values that the database considers equal have one text. */
export function keyText(column: Pick<Column, 'typeName' | 'isLoose'>, text: string): string {
  switch (column.typeName) {
    case 'numeric':
      return column.isLoose && text.includes('.') ? text.replace(/\.?0+$/, '') : text
    case 'bpchar':
      return column.isLoose ? text.replace(/ +$/, '') : text
    case 'float4':
    case 'float8':
      return text === '-0' ? '0' : text
    case 'citext':
      // This merges more texts than lower() does in any locale of the server.
      return text.toLowerCase().toUpperCase().normalize('NFD').replaceAll(/\p{M}/gu, '')
    default:
      return text
  }
}

/** The method of `ConstraintLocks` for each kind of key. */
export const lockMethods = {
  unique: 'changeUniqueValue',
  parent: 'changeParentKey',
  reference: 'changeReference',
} as const

export function needsServer({ parts, predicate }: ValueKey): boolean {
  return predicate !== undefined || parts.some(({ source }) => typeof source === 'string')
}

/** @param texts the parts as an undo log has them; undefined if the key does not apply to the row. */
export function toKeyValue(
  { parts, areNullsEqual }: ValueKey,
  texts: RawRow | undefined,
): KeyValue {
  if (texts === undefined || (!areNullsEqual && texts.includes(null))) return undefined
  return parts.map(({ typeName }, i) =>
    typeName === undefined ? '' : keyText({ typeName, isLoose: true }, texts[i] ?? ''),
  )
}

export function typeNameOf({ typeKind, typeName }: ColumnEntry): string {
  const hasOwnName = 'bdrm'.includes(typeKind) || (typeKind === 'A' && typeName[0] === '_')
  return hasOwnName ? typeName : `kind ${typeKind}`
}

/** @param keyIndex the index that identifies rows. Their own locks usually cover its values. */
export function valueKeysOf(
  entry: CatalogEntry,
  columns: readonly Column[],
  keyIndex: IndexEntry | undefined,
): readonly ValueKey[] {
  const keys = entry.indexes
    .filter((index) => index !== keyIndex || index.parts.some((part) => part.collation !== null))
    .map((index) => uniqueKeyOf(entry, columns, index))
  for (const key of entry.foreignKeys) {
    if (key.parent.oid === entry.oid) keys.push(foreignKeyOf(entry, columns, key, 'parent'))
    if (key.child.oid === entry.oid) keys.push(foreignKeyOf(entry, columns, key, 'reference'))
  }
  return [...new Map(keys.map((key) => [JSON.stringify(key), key])).values()]
}

function uniqueKeyOf(entry: CatalogEntry, columns: readonly Column[], index: IndexEntry): ValueKey {
  const { areNullsEqual, isOpaque } = index
  const list = index.parts.map(({ sql }) => sql).join(' ')
  const { names } = readSource(`${list} ${index.predicate ?? ''}`)
  // Of an exclusion constraint, only the parts that are compared for equality narrow the lock.
  const parts = index.parts
    .filter(({ operator }) => operator === null || operator[1] === '=')
    .filter(({ column }) => column !== null || !isOpaque)
    .map(({ column, sql, typeName, collation }) => {
      const i = columns.findIndex(({ name }) => name === column)
      return partOf(i === -1 ? sql : i, sql, columns[i]?.typeName ?? typeName, collation)
    })
  const label = index.parts.map(({ column }) => column ?? 'expression').join(' ')
  return {
    kind: 'unique',
    name: `${entry.qualifiedName}(${label})`,
    columns: columns.flatMap(({ name }, i) => (isOpaque || names.has(name) ? [i] : [])),
    parts,
    predicate: isOpaque ? undefined : (index.predicate ?? undefined),
    areNullsEqual,
  }
}

/** Both sides use the parent's types, collations and order of columns, so that their locks meet. */
function foreignKeyOf(
  entry: CatalogEntry,
  columns: readonly Column[],
  { parent, child, parentName }: ForeignKeyEntry,
  kind: 'parent' | 'reference',
): ValueKey {
  const parentColumns = entry.columns.filter(
    ({ table, name }) => table === parent.oid && parent.columns.includes(name),
  )
  const side = kind === 'parent' ? parent : child
  const indexes = columnIndexes(
    { columns },
    parentColumns.map(({ name }) => side.columns[parent.columns.indexOf(name)]!),
  )
  const parts = parentColumns.map((parentColumn, i) => {
    const column = columns[indexes[i]!]!
    const typeName = typeNameOf(parentColumn)
    const sql = `${quoteIdentifier(column.name)}::${parentColumn.typeSql}`
    const source = printsAlike(column.typeName, typeName) ? indexes[i]! : sql
    const collation = parentColumn.isDeterministic ? null : parentColumn.collation
    return partOf(source, sql, typeName, collation)
  })
  const name = `${parentName}(${parentColumns.map((column) => column.name).join(' ')})`
  return { kind, name, columns: indexes, parts, predicate: undefined, areNullsEqual: false }
}

function printsAlike(childType: string, parentType: string): boolean {
  if (childType === parentType) return true
  const isFamily = (types: readonly string[]): boolean =>
    types.includes(childType) && types.includes(parentType)
  return isFamily(numberTypes) || (isFamily(textTypes) && childType !== 'bpchar')
}

/** @param collation set if it is not deterministic. */
function partOf(
  source: KeyPart['source'],
  sql: string,
  typeName: string,
  collation: string | null,
): KeyPart {
  if (collation === null && keyTypes.has(typeName)) return { source, typeName }
  if (collation === null && !hashedTypes.test(typeName)) return { source, typeName: undefined }
  const value = collation === null ? sql : `(${sql}) COLLATE ${collation}`
  const hash = `pg_catalog.hash_array_extended(ARRAY[${value}], 0)`
  return { source: `CASE WHEN (${sql}) IS NOT NULL THEN ${hash} END`, typeName: 'int8' }
}
