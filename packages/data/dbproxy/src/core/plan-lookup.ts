/** Recognizes a SELECT that names one value of a cross-shard key, and so matches at most one row. */
import { tableOf } from './context.ts'
import type { Execution } from './execution.ts'
import { readInteger } from './keys.ts'
import type { Table } from './layout.ts'
import type { Condition, Operand } from './outline.ts'
import { textLiteral } from './plan-update.ts'
import type { KeyPart, UniqueKey } from './key-definitions.ts'
import { canonicalSql, findCrossShardKeys } from './unique-keys.ts'

export interface KeyLookup {
  readonly table: Table
  readonly key: UniqueKey
  /** For each part, its canonical text, or the SQL with which a server computes that text. */
  readonly cells: readonly (string | { readonly sql: string })[]
  readonly literals: readonly string[]
}

type PartValue = readonly [cell: KeyLookup['cells'][number], literal: string]

export function findKeyLookup(execution: Execution): KeyLookup | undefined {
  const { outline, context } = execution
  const { body, tables } = outline
  if (body.kind !== 'select' || tables.length !== 1 || body.query.with.length > 0) return undefined
  const [source, otherSource] = body.query.from
  if (source?.kind !== 'table' || source.isRenamed || otherSource !== undefined) return undefined
  const table = tableOf(context, source.table)
  if (table === undefined) return undefined
  const conditions = conjunctsOf(body.query.where)
  for (const key of findCrossShardKeys(table, context)) {
    if (key.predicate !== undefined || key.unsupportedKind !== undefined) continue
    const values = key.parts.flatMap((part) => {
      const operand = findOperand(conditions, part, source.alias, execution)
      const value = operand && readPartValue(part, operand, execution)
      return value === undefined ? [] : [value]
    })
    if (values.length < key.parts.length) continue
    return {
      table,
      key,
      cells: values.map(([cell]) => cell),
      literals: values.map((one) => one[1]),
    }
  }
  return undefined
}

function conjunctsOf(condition: Condition): readonly Condition[] {
  return condition.kind === 'and' ? condition.parts.flatMap(conjunctsOf) : [condition]
}

function findOperand(
  conditions: readonly Condition[],
  part: KeyPart,
  alias: string,
  { context }: Execution,
): Operand | undefined {
  for (const condition of conditions) {
    if (condition.kind !== 'in' || condition.operands.length !== 1) continue
    const { table = alias, column, spelled } = condition.column
    const isSpelledAlike =
      spelled === undefined ||
      [spelled, context.grammar.quote(spelled)].includes(part.sql.slice(1, -1))
    if (table === alias && column === part.column && isSpelledAlike) return condition.operands[0]
  }
  return undefined
}

/** Undefined unless the server compares the operand with the column as the key does. */
function readPartValue(
  { kind, type, prefixLength }: KeyPart,
  operand: Operand,
  { read, context }: Execution,
): PartValue | undefined {
  const dialect = context.grammar.name
  const keyType = kind === 'integer' || kind === 'uuid' ? kind : 'text'
  if (prefixLength !== undefined || (operand.cast ?? keyType) !== keyType) return undefined
  const value = read(operand, keyType)
  if (kind === 'integer') {
    const number = readInteger(value)
    // MySQL compares a string with an integer as a double, which several integers may equal.
    if (
      number === undefined ||
      (dialect === 'mysql' &&
        operand.kind !== 'number' &&
        typeof value === 'string' &&
        typeof number === 'bigint')
    )
      return undefined
    return [String(number), dialect === 'mysql' ? String(number) : `'${number}'`]
  }
  if (typeof value !== 'string' || operand.kind === 'number' || value.includes('\0'))
    return undefined
  const literal = textLiteral(value, dialect)
  if (kind === 'string') return [value, literal]
  if (kind === 'uuid') return [value.toLowerCase(), literal]
  if (kind !== 'collated') return undefined
  const collated = `(CONVERT(${literal} USING ${type.split('_')[0]}) COLLATE ${type})`
  return [{ sql: canonicalSql(dialect, kind, collated) }, literal]
}
