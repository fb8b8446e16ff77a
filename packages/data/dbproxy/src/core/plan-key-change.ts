/** Detects the schema changes after which rows would be on a shard that their rule does not name. */
import { refuse } from '../errors.ts'
import { tableOf, type Context } from './context.ts'
import type { Table } from './layout.ts'
import type { TableName } from './ranges.ts'

export interface KeyProblem {
  readonly reason: string
  readonly remedy: string
  /** SQL that is true for the rows that the change would misplace. Default: all rows. */
  readonly where?: string
}

const remedy = 'create a new table, and copy the rows into it'
const integerBits: Readonly<Record<string, number>> = {
  tinyint: 8,
  smallint: 16,
  int2: 16,
  mediumint: 24,
  int: 32,
  integer: 32,
  int4: 32,
  bigint: 64,
  int8: 64,
}

/** @param code an ALTER TABLE in lower case, without comments, strings and quotes. */
export function findKeyProblems(code: string, table: Table, context: Context): KeyProblem[] {
  if (table.key === undefined) return []
  const key = `${RegExp.escape(table.key.toLowerCase())}(?![\\p{L}\\p{N}_$])`
  const column = '(?:column\\s+)?(?:if\\s+exists\\s+)?'
  const find = (pattern: string): string[] | null => new RegExp(pattern, 'su').exec(code)
  const subject = `"${table.key}" is the shard key of "${table.name}", and`
  const replacement = [
    `\\b(?:drop|rename)\\s+${column}${key}(?<!\\bdrop\\s+(?:default|identity))`,
    `\\bchange\\s+${column}${key}\\s+(?!\\s|${key})`,
    `\\bchange\\s+${column}(?!\\s|column\\s|if\\s|${key})\\S+\\s+${key}`,
    `\\brename\\s+${column}\\S+(?<!\\s(?:to|as))\\s+to\\s+${key}`,
    `\\badd\\s+(?:column\\s+)?${key}`,
    `\\balter\\s+${column}${key}\\s+set\\s+expression\\b`,
  ]
  if (find(replacement.join('|')))
    return [{ reason: `${subject} its rows would stay on the shards of the old values`, remedy }]
  const retype = `modify\\s+${column}|change\\s+${column}${key}\\s+|alter\\s+${column}(?=${key}\\s+(?:set\\s+data\\s+)?type\\s)`
  const [, type] =
    find(`\\b(?:${retype})${key}\\s+(?:(?:set\\s+data\\s+)?type\\s+)?((?:\\([^)]*\\)|[^,(])*)`) ??
    []
  if (type === undefined) return []
  const reason = `${subject} its new type would change its values, or does not fit the rule's type ${table.type}`
  const where = /\bas\s*\(/.test(type) ? 'TRUE' : findChangedRows(type, table, context)
  return where === undefined ? [] : [{ reason, remedy, where }]
}

/** Undefined if the type keeps all values. The condition names the key `%s`. */
function findChangedRows(definition: string, table: Table, context: Context): string | undefined {
  const [, name = '', size, scale = '0'] =
    /^(\w+(?:\s+varying)?)\s*(?:\(\s*(\d+)\s*(?:,\s*(\d+)\s*)?\))?/.exec(definition) ?? []
  if (table.type === 'integer') {
    if (/^(?:numeric|decimal)$/.test(name) && scale === '0')
      return size && `ABS(%s) > ${10n ** BigInt(size) - 1n}`
    if (!Object.hasOwn(integerBits, name)) return 'TRUE'
    const count = 2n ** BigInt(integerBits[name]!)
    const low = /\bunsigned\b/.test(definition) ? 0n : -count / 2n
    return `%s < ${low} OR %s > ${low + count - 1n}`
  }
  if (table.type.startsWith('time')) return findChangedTimes(definition, name, size, table, context)
  if (name === 'binary') return `LENGTH(%s) <> ${size ?? 1}`
  if (name === 'varbinary') return `LENGTH(%s) > ${size}`
  if (/^(?:n?varchar|n?char|character)\b/.test(name))
    return size && `CHAR_LENGTH(CONCAT(%s)) > ${size}`
  return /text$|^enum$/.test(name) || name === table.type ? undefined : 'TRUE'
}

function findChangedTimes(
  definition: string,
  name: string,
  decimals: string | undefined,
  table: Table,
  { grammar }: Context,
): string | undefined {
  const isMysql = grammar.name === 'mysql'
  const isZoned = isMysql ? name === 'timestamp' : /^timestamptz|\swith\s+time/.test(definition)
  if (!/^(?:date|time)/.test(name) || isZoned !== (table.type === 'timestamptz')) return 'TRUE'
  const [base, defaultDecimals] = isMysql ? ['DATETIME', 0] : [table.type, 6]
  const type = name === 'date' ? 'DATE' : `${base}(${decimals ?? defaultDecimals})`
  return `CAST(%s AS ${type}) <> %s`
}

const name = '(?:[^\\s.(]+\\s*\\.\\s*)?([^\\s,;()]+)'
const sharesRows = new RegExp(
  `\\b(?:(?:attach|detach)\\s+partition\\s+|partition\\s+of\\s+|inherit\\s+|inherits\\s*\\(\\s*` +
    `|(?:exchange|convert)\\s+partition\\s+\\S+\\s+(?:with|to)\\s+table\\s+|convert\\s+table\\s+)(?<!\\bno\\s+inherit\\s+)${name}`,
  'g',
)

/** Equal for tables that put a row on the same shard. Empty for those of the first shard. */
export function placementOf(table: Table | undefined): string {
  if (table === undefined || table.shards.join() === '0') return ''
  return JSON.stringify([table.key?.toLowerCase(), table.distribution])
}

/**
 * Refuses to hand rows to a table with another rule, as a partition or by inheritance.
 * @param code as for {@link findKeyProblems}.
 */
export function checkPartitions(code: string, target: TableName, context: Context): void {
  if (!/^\s*(?:create|alter)\s+(?:\w+\s+)*?table\b/.test(code)) return
  const placement = placementOf(tableOf(context, target))
  for (const [, other] of code.matchAll(sharesRows)) {
    if (placementOf(context.layout.get(other!)) === placement) continue
    const reason = `"${target.name}" and "${other}" would share or exchange rows, but have different rules`
    throw refuse(target.start, reason, 'give both tables the same rule')
  }
}
