/** Generates tables, their constraints and their first rows. Few values make writers collide. */
import type { Choices } from './choices.ts'

export type Dialect = 'postgres' | 'mysql' | 'mariadb'
export type Row = Record<string, string | null>

/** The rows of each table, sorted. */
export type Dump = Readonly<Record<string, readonly Row[]>>
export type ColumnType = keyof typeof valuesByType
type Action = 'CASCADE' | 'SET NULL' | 'RESTRICT' | 'NO ACTION'
type Timing = '' | 'DEFERRABLE' | 'DEFERRABLE INITIALLY DEFERRED'

export interface Column {
  readonly name: string
  readonly type: ColumnType
  readonly isNullable: boolean
}

export interface Unique {
  readonly kind: 'plain' | 'partial' | 'expression' | 'prefix' | 'equal nulls' | 'exclusion'
  readonly columns: readonly string[]
  readonly timing: Timing
}

export interface ForeignKey {
  readonly columns: readonly string[]
  readonly parent: Table
  readonly parentColumns: readonly string[]
  readonly onDelete: Action
  readonly onUpdate: Action
  readonly timing: Timing
}

export interface Table {
  readonly name: string
  readonly columns: Column[]
  readonly key: string[]
  readonly keyKind: 'primary key' | 'unique key' | 'no key'
  readonly uniques: Unique[]
  readonly foreignKeys: ForeignKey[]
  /** By the column `zone`. */
  readonly isPartitioned: boolean
  /** `revision` and `lower` change their own row; `audit` and `counter` write other tables. */
  readonly triggers: readonly ('revision' | 'lower' | 'audit' | 'counter')[]
  /** Whether a view, a function and a procedure write the table. */
  readonly hasRoutines: boolean
  readonly rows: readonly Row[]
}

export interface Schema {
  readonly dialect: Dialect
  readonly hasCapture: boolean
  /** Each table references the previous one, and no foreign key stops a cascade. */
  readonly isChain: boolean
  readonly login: (typeof logins)[number]
  readonly tables: readonly Table[]
}

/** `writer` owns nothing, and has only the rights that the manual asks for. */
const logins = ['superuser', 'owner', 'writer'] as const

const words = ['ann', 'bob', "c'y", 'd,e;', 'eve', 'Ann', 'BOB', 'Eve', 'änn', 'bob ']

/** The first four values of a type fill the first rows. */
export const valuesByType = {
  integer: ['1', '2', '3', '4', '5', '6', '7'],
  bigint: ['2', '3', '4', '5', '6', '7', '8'].map((digit) => `900719925474099${digit}`),
  decimal: ['1.0', '2.50', '3', '4', '1.00', '2.5', '5'],
  flag: ['0', '1', '0', '1'],
  text: words,
  caseless: words,
}

export function generateSchema(choices: Choices, dialect: Dialect): Schema {
  const tables: Table[] = []
  const hasCapture = dialect === 'postgres' && choices.chance(0.4)
  const isChain = choices.chance(0.4)
  const schema = { dialect, hasCapture, isChain, login: choices.pick(logins), tables }
  for (let left = choices.between(isChain ? 3 : 2, 4); left > 0; left--)
    tables.push(generateTable(choices, schema))
  for (const [index, table] of tables.entries()) {
    const parents = tables.slice(isChain ? index - 1 : 0, index)
    if (index > 0 && table.foreignKeys.length === 0)
      addForeignKey(choices, schema, table, choices.pick(parents), false)
    // Any parent, which gives self-references, cycles and several paths to one table.
    if (choices.chance(0.4)) addForeignKey(choices, schema, table, choices.pick(tables), false)
    if (dialect === 'mysql') avoidServerCrash(table)
  }
  return schema
}

/** MySQL 8.4 can crash when a cascade updates a table that has an index on an expression. */
function avoidServerCrash({ foreignKeys, uniques }: Table): void {
  const isUpdated = foreignKeys.some(
    ({ onDelete, onUpdate }) => onDelete === 'SET NULL' || /CASCADE|SET NULL/.test(onUpdate),
  )
  const place = uniques.findIndex(({ kind }) => kind === 'expression')
  if (isUpdated && place >= 0) uniques[place] = { ...uniques[place]!, kind: 'prefix' }
}

function generateTable(choices: Choices, schema: Schema): Table {
  const { dialect, hasCapture, tables } = schema
  const { chance, pick } = choices
  const isKeyless = hasCapture && chance(0.2)
  const triggers: Table['triggers'] = ['revision', 'lower', 'audit', 'counter']
  const table: Table = {
    name: `t${tables.length}`,
    columns: [],
    key: [],
    keyKind: isKeyless ? 'no key' : chance(0.25) ? 'unique key' : 'primary key',
    uniques: [],
    foreignKeys: [],
    isPartitioned: chance(0.12),
    triggers: triggers.slice(0, hasCapture ? 4 : 2).filter(() => chance(0.22)),
    hasRoutines: hasCapture && chance(0.4),
    rows: [{}, {}, {}, {}],
  }
  const add = (name: string, type: ColumnType, isNullable = false): void => {
    table.columns.push({ name, type, isNullable })
    for (const [index, row] of table.rows.entries()) row[name] = valuesByType[type][index]!
  }
  add('zone', 'flag')
  add('id', pick(['integer', 'integer', 'bigint', 'text', 'caseless']))
  // Only `key` may identify the rows of a table without a primary key.
  const isNullable = (): boolean => table.keyKind !== 'primary key' || chance(0.6)
  add('code', pick(['integer', 'integer', 'decimal']), isNullable())
  add('name', pick(['text', 'caseless']), isNullable())
  add('active', 'flag')
  add('amount', 'decimal')
  if (!isKeyless) {
    const isDependent = tables.length > 0 && chance(0.25)
    if (isDependent) addForeignKey(choices, schema, table, pick(tables), true)
    const key = new Set(table.foreignKeys[0]?.columns)
    const needsId = key.size === 0 || chance(0.6)
    if (table.isPartitioned || chance(0.2)) key.add('zone')
    if (needsId) key.add('id')
    table.key.push(...key)
  }
  for (const column of ['code', 'name'])
    if (chance(isKeyless ? 0.2 : 0.6)) addUnique(choices, dialect, table, column)
  return table
}

function addUnique(choices: Choices, dialect: Dialect, table: Table, column: string): void {
  const kinds: Unique['kind'][] = ['plain', 'plain', 'plain']
  if (dialect === 'postgres') kinds.push('partial', 'equal nulls')
  if (column === 'name' && dialect !== 'mariadb') kinds.push('expression')
  if (column === 'name' && dialect !== 'postgres') kinds.push('prefix')
  if (column === 'code' && dialect === 'postgres' && !table.isPartitioned) kinds.push('exclusion')
  const kind = choices.pick(kinds)
  table.uniques.push({
    kind,
    columns: table.isPartitioned || choices.chance(0.2) ? ['zone', column] : [column],
    timing: kind === 'plain' ? pickTiming(choices, dialect) : '',
  })
}

function pickTiming({ chance, pick }: Choices, dialect: Dialect): Timing {
  if (dialect !== 'postgres' || chance(0.7)) return ''
  return pick(['DEFERRABLE', 'DEFERRABLE INITIALLY DEFERRED'])
}

function pickAction({ pick }: Choices, maySetNull: boolean, isChain: boolean): Action {
  const actions: Action[] = ['CASCADE', 'CASCADE', 'CASCADE']
  if (!isChain) actions.push('RESTRICT', 'NO ACTION')
  return pick(maySetNull ? [...actions, 'SET NULL', 'SET NULL', 'SET NULL'] : actions)
}

/** The column lists of `parent` that `table` can reference. */
function listTargets(dialect: Dialect, table: Table, parent: Table): (readonly string[])[] {
  if (dialect !== 'postgres' && (table.isPartitioned || parent.isPartitioned)) return []
  const targets = parent.uniques
    .filter(({ kind, timing }) => kind === 'plain' && timing === '')
    .map(({ columns }) => columns)
  return parent.key.length > 0 ? [...targets, parent.key] : targets
}

function addForeignKey(
  choices: Choices,
  { dialect, isChain }: Schema,
  table: Table,
  parent: Table,
  isInKey: boolean,
): void {
  const { chance, pick } = choices
  const targets = listTargets(dialect, table, parent)
  if (targets.length === 0) return
  const parentColumns = pick(targets)
  const isNullable = !isInKey && chance(parent.name < table.name ? 0.65 : 0.9)
  // As in schemas with a tenant column, which all keys of a table share.
  const sharesZone = parentColumns.includes('zone') && chance(0.5)
  const columns = parentColumns.map((target) => {
    if (sharesZone && target === 'zone') return target
    const name = `r${table.foreignKeys.length}_${target}`
    table.columns.push({ name, type: columnOf(parent, target).type, isNullable })
    return name
  })
  const isOneToOne = !isInKey && !table.isPartitioned && isNullable && chance(0.15)
  if (isOneToOne) table.uniques.push({ kind: 'plain', columns, timing: '' })
  for (const [index, row] of table.rows.entries()) {
    const candidates = parent.rows.filter((one) => !sharesZone || one['zone'] === row['zone'])
    const target = isInKey || isOneToOne ? parent.rows[index]! : pick(candidates)
    const isNull = isNullable && !isOneToOne && chance(0.25)
    columns.forEach((name, place) => (row[name] ??= isNull ? null : target[parentColumns[place]!]!))
  }
  const maySetNull = isNullable && !sharesZone
  const onDelete = pickAction(choices, maySetNull, isChain)
  const action = pickAction(choices, maySetNull, isChain)
  const timing = pickTiming(choices, dialect)
  // MariaDB rejects a key that could copy NULL into a column that is NOT NULL.
  const copiesNull = !isNullable && parentColumns.some((name) => columnOf(parent, name).isNullable)
  const onUpdate = dialect === 'mariadb' && copiesNull ? 'RESTRICT' : action
  table.foreignKeys.push({ columns, parent, parentColumns, onDelete, onUpdate, timing })
}

export function columnOf(table: Table, name: string): Column {
  return table.columns.find((column) => column.name === name)!
}

/** The kinds of constraints and triggers of a table, for the counts of a run. */
export function listFeatures(table: Table): string[] {
  const { key, uniques, foreignKeys } = table
  const ancestors = new Set(foreignKeys.map(({ parent }) => parent).filter((one) => one !== table))
  for (const one of ancestors) for (const { parent } of one.foreignKeys) ancestors.add(parent)
  const features = {
    'composite key': key.length > 1,
    'foreign key in the key': key.some((name) => name.includes('_')),
    'self-reference': foreignKeys.some(({ parent }) => parent === table),
    cycle: ancestors.has(table),
    partitions: table.isPartitioned,
    'deferred constraint': [...uniques, ...foreignKeys].some(({ timing }) => timing !== ''),
    collation: uniques.some(({ columns }) => columnOf(table, columns.at(-1)!).type === 'caseless'),
  }
  return [
    table.keyKind,
    ...table.triggers.map((kind) => `${kind} trigger`),
    ...uniques.map(({ kind }) => `${kind} index`),
    ...Object.entries(features).flatMap(([name, isPresent]) => (isPresent ? [name] : [])),
  ]
}
