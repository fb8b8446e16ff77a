/** Turns the sources of a statement into lock keys, with its parameters and its result. */
import { maxReadRows, type ReadResult } from '@settee/drivers/internal'
import { anyName, anyNonAsciiKey } from '@settee/tx/internal/resource'
import type { Operand, Source } from './statement-reads.ts'

/** What a dialect knows about a table that is read. */
export interface ReadTable {
  /** As in lock keys. */
  readonly name: string
  /** Its columns, named as in a {@link Source} and as in the result of `*`. Empty if it has none. */
  readonly key: readonly { readonly name: string; readonly resultName: string }[]
  /** The columns of each unique key, named as in a {@link Source}. */
  readonly uniqueKeys: readonly (readonly string[])[]
  /** Whether a stored key can equal a named one although it has other characters. */
  readonly hasLooseKeys?: boolean
  /** Its name under the resource id of its own database, if that is another than the pool's. */
  readonly home?: { readonly resourceId: string; readonly name: string } | undefined
  /** Returns the lock keys of the row with this key; undefined unless it is exactly one row. */
  lockKeysOf(key: readonly unknown[]): readonly string[] | undefined
  /** Whether a column, in lower case, can change without being part of an undo record. */
  readonly isDerived: (column: string) => boolean
  /** Whether the server adds a condition of its own, such as a policy. */
  readonly hasHiddenCondition?: boolean
}

export interface Rows {
  readonly keys: readonly string[] | undefined
  readonly conditionColumns: readonly string[] | undefined
}

export const wholeTable: Rows = { keys: undefined, conditionColumns: undefined }

/** Returns the rows whose keys the condition names; undefined if it does not. */
export function findNamedRows(
  { equalities }: Source,
  table: ReadTable,
  parameters: readonly unknown[],
): Rows | undefined {
  let keys: (readonly unknown[])[] = [[]]
  for (const { name } of table.key) {
    const values = equalities.get(name)?.flatMap((one) => valuesOf(one, parameters))
    if (values === undefined || values.length * keys.length > maxReadRows) return undefined
    keys = keys.flatMap((start) => values.map((value) => [...start, value]))
  }
  const lockKeys = table.key.length === 0 ? undefined : lockKeysOfAll(table, keys)
  if (table.hasLooseKeys) lockKeys?.push(anyNonAsciiKey)
  return lockKeys && { keys: lockKeys, conditionColumns: undefined }
}

/** Whether the condition names one value of a unique key. If a row has matched, no other can. */
export function namesOneRow(
  { equalities }: Source,
  { uniqueKeys }: ReadTable,
  parameters: readonly unknown[],
): boolean {
  const hasOneValue = (column: string): boolean => {
    const [operand, other] = equalities.get(column) ?? []
    if (operand === undefined || other !== undefined) return false
    const [value, ...others] = valuesOf(operand, parameters)
    // A driver of MySQL expands an array into a list.
    return others.length === 0 && value !== undefined && !Array.isArray(value)
  }
  return uniqueKeys.some((columns) => columns.length > 0 && columns.every(hasOneValue))
}

/** Returns the rows that the result shows; undefined if it does not show them all. */
export function findReturnedRows(
  source: Source,
  table: ReadTable,
  parameters: readonly unknown[],
  { names, rows }: ReadResult,
): Rows | undefined {
  const parts = source.result
  if (parts === undefined || rows.length > maxReadRows) return undefined
  if (parts.offset && String(valuesOf(parts.offset, parameters)[0]) !== '0') return undefined
  const hasUnknown = table.hasHiddenCondition || parts.conditionColumns.some(table.isDerived)
  const conditionColumns = hasUnknown ? [anyName] : parts.conditionColumns
  if (rows.length === 0) return { keys: [], conditionColumns }
  const indexes = table.key.map(({ name, resultName }) => {
    const shown = parts.names.get(name) ?? (parts.names.has(anyName) ? resultName : undefined)
    const index = shown === undefined ? -1 : names.indexOf(shown)
    return index === names.lastIndexOf(shown!) ? index : -1
  })
  if (indexes.length === 0 || indexes.includes(-1)) return undefined
  const keys = rows
    .map((row) =>
      indexes.map(
        (i) => (Array.isArray(row) ? row[i] : Reflect.get(Object(row), names[i]!)) as unknown,
      ),
    )
    // A LEFT JOIN has found no row.
    .filter((key) => !key.every((value) => value === null))
  const lockKeys = lockKeysOfAll(table, keys)
  const isComplete = keys.length > 0 && namesOneRow(source, table, parameters)
  return lockKeys && { keys: lockKeys, conditionColumns: isComplete ? undefined : conditionColumns }
}

function lockKeysOfAll(
  table: ReadTable,
  keys: readonly (readonly unknown[])[],
): string[] | undefined {
  const all = new Set<string>()
  for (const key of keys) {
    const lockKeys = table.lockKeysOf(key)
    if (lockKeys === undefined) return undefined
    for (const one of lockKeys) all.add(one)
  }
  return [...all]
}

function valuesOf(operand: Operand, parameters: readonly unknown[]): readonly unknown[] {
  if ('literal' in operand) return [operand.literal]
  const value = parameters[operand.parameter]
  if (operand.isList !== true) return [value]
  return Array.isArray(value) ? value : [undefined]
}
