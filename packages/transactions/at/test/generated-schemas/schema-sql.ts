/** Writes the SQL that creates and fills a generated schema. */
import { columnOf } from './schema.ts'
import type { ColumnType, ForeignKey, Row, Schema, Table, Unique } from './schema.ts'

export function formatSchema({ dialect, tables, hasCapture }: Schema): string[] {
  if (dialect !== 'postgres') return tables.flatMap(formatMysqlTable)
  return [
    ...(hasCapture ? triggerTargets : []),
    ...tables.flatMap(formatPostgresTable),
    ...tables.flatMap(({ name, foreignKeys }) =>
      foreignKeys.map((key) => `ALTER TABLE ${name} ADD ${formatForeignKey(key)}`),
    ),
  ]
}

export function formatValue(table: Table, column: string, value: string | null = null): string {
  if (value === null) return 'NULL'
  const { type } = columnOf(table, column)
  return type === 'text' || type === 'caseless' ? `'${value.replaceAll("'", "''")}'` : value
}

/** The columns and the VALUES of an INSERT. */
export function formatRows(table: Table, rows: readonly Row[], writer: string): string {
  const names = table.columns.map(({ name }) => name)
  const tuples = rows.map((row) => names.map((name) => formatValue(table, name, row[name])))
  const values = tuples.map((tuple) => `(${tuple.join(', ')}, '${writer}')`)
  return `(${names.join(', ')}, writer) VALUES ${values.join(', ')}`
}

const postgresTypes: Record<ColumnType, string> = {
  integer: 'int',
  bigint: 'bigint',
  decimal: 'numeric',
  flag: 'smallint',
  text: 'varchar(9)',
  caseless: 'varchar(9) COLLATE caseless',
}

const mysqlTypes: Record<ColumnType, string> = {
  ...postgresTypes,
  decimal: 'decimal(9, 2)',
  text: 'varchar(9) COLLATE utf8mb4_bin',
  caseless: 'varchar(9)',
}

function formatColumnsAndKey(table: Table, types: Record<ColumnType, string>): string[] {
  const parts = table.columns.map(
    ({ name, type, isNullable }) => `${name} ${types[type]}${isNullable ? '' : ' NOT NULL'}`,
  )
  parts.push('writer varchar(9)')
  if (table.triggers.includes('revision')) parts.push('revision int DEFAULT 0')
  if (table.keyKind === 'no key') return parts
  const constraint = table.keyKind === 'primary key' ? 'PRIMARY KEY' : 'UNIQUE'
  return [...parts, `${constraint} (${table.key.join(', ')})`]
}

function formatForeignKey(key: ForeignKey): string {
  return (
    `FOREIGN KEY (${key.columns.join(', ')}) ` +
    `REFERENCES ${key.parent.name} (${key.parentColumns.join(', ')}) ` +
    `ON DELETE ${key.onDelete} ON UPDATE ${key.onUpdate} ${key.timing}`.trim()
  )
}

function formatIndexColumns({ kind, columns }: Unique): string {
  const list = `(${columns.join(', ')})`
  if (kind === 'prefix') return list.replace('name', 'name(2)')
  return kind === 'expression' ? list.replace('name', '(lower(name))') : list
}

/** It needs `foreign_key_checks = 0`, because a parent may follow its child. */
function formatMysqlTable(table: Table): string[] {
  const { name } = table
  const parts = [
    ...formatColumnsAndKey(table, mysqlTypes),
    ...table.uniques.map((unique) => `UNIQUE ${formatIndexColumns(unique)}`),
    ...table.foreignKeys.map(formatForeignKey),
  ]
  const partitions = table.isPartitioned ? ' PARTITION BY HASH (zone) PARTITIONS 2' : ''
  const trigger = (kind: string, event: string, assignment: string): string =>
    `CREATE TRIGGER ${name}_${kind}_${event} BEFORE ${event} ON ${name} FOR EACH ROW SET ${assignment}`
  return [
    `CREATE TABLE ${name} (${parts.join(', ')})${partitions}`,
    `INSERT INTO ${name} ${formatRows(table, table.rows, '')}`,
    ...table.triggers.flatMap((kind) =>
      kind === 'revision'
        ? [trigger(kind, 'UPDATE', 'NEW.revision = OLD.revision + 1')]
        : ['INSERT', 'UPDATE'].map((event) => trigger(kind, event, 'NEW.name = lower(NEW.name)')),
    ),
  ]
}

const triggerTargets = [
  'CREATE TABLE audit (id serial PRIMARY KEY, source varchar(9), event varchar(9))',
  'CREATE TABLE counter (source varchar(9), zone int, total int, PRIMARY KEY (source, zone))',
]

const count = (row: string, step: number): string =>
  `INSERT INTO counter VALUES (TG_TABLE_NAME, ${row}.zone, ${step}) ` +
  'ON CONFLICT (source, zone) DO UPDATE SET total = counter.total + excluded.total'

const postgresTriggers = {
  revision: ['BEFORE INSERT OR UPDATE', 'NEW.revision := NEW.revision + 1'],
  lower: ['BEFORE INSERT OR UPDATE', 'NEW.name := lower(NEW.name)'],
  audit: [
    'AFTER INSERT OR UPDATE OR DELETE',
    'INSERT INTO audit (source, event) VALUES (TG_TABLE_NAME, TG_OP)',
  ],
  counter: [
    'AFTER INSERT OR DELETE',
    `IF TG_OP = 'INSERT' THEN ${count('NEW', 1)}; ELSE ${count('OLD', -1)}; END IF`,
  ],
} as const

function formatPostgresTable(table: Table): string[] {
  const { name, isPartitioned } = table
  const parts = formatColumnsAndKey(table, postgresTypes)
  return [
    `CREATE TABLE ${name} (${parts.join(', ')})${isPartitioned ? ' PARTITION BY LIST (zone)' : ''}`,
    ...(isPartitioned ? [0, 1] : []).map(
      (zone) => `CREATE TABLE ${name}_${zone} PARTITION OF ${name} FOR VALUES IN (${zone})`,
    ),
    `INSERT INTO ${name} ${formatRows(table, table.rows, '')}`,
    ...table.uniques.map((unique) => formatPostgresUnique(name, unique)),
    ...table.triggers.map((kind) => {
      const [events, body] = postgresTriggers[kind]
      return (
        `CREATE FUNCTION ${name}_${kind}() RETURNS trigger LANGUAGE plpgsql ` +
        `AS $$ BEGIN ${body}; RETURN NEW; END $$; ` +
        `CREATE TRIGGER ${kind} ${events} ON ${name} FOR EACH ROW EXECUTE FUNCTION ${name}_${kind}()`
      )
    }),
    ...(table.hasRoutines ? formatRoutines(name) : []),
  ]
}

function formatPostgresUnique(table: string, unique: Unique): string {
  const { kind, timing } = unique
  const columns = formatIndexColumns(unique)
  if (kind === 'plain') return `ALTER TABLE ${table} ADD UNIQUE ${columns} ${timing}`.trim()
  if (kind === 'equal nulls') return `ALTER TABLE ${table} ADD UNIQUE NULLS NOT DISTINCT ${columns}`
  if (kind === 'exclusion')
    return `ALTER TABLE ${table} ADD EXCLUDE USING gist (numrange(code, code + 0.5) WITH &&)`
  return `CREATE UNIQUE INDEX ON ${table} ${columns}${kind === 'partial' ? ' WHERE active = 1' : ''}`
}

function formatRoutines(table: string): string[] {
  return [
    `CREATE VIEW ${table}_view AS SELECT * FROM ${table}`,
    `CREATE FUNCTION ${table}_add(wanted numeric) RETURNS void LANGUAGE sql ` +
      `AS $$ UPDATE ${table} SET amount = amount + 1 WHERE code = wanted $$`,
    `CREATE PROCEDURE ${table}_remove(wanted numeric) LANGUAGE plpgsql ` +
      `AS $$ BEGIN DELETE FROM ${table} WHERE code = wanted; END $$`,
  ]
}
