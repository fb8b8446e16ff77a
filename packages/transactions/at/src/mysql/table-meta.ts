/**
 * Table metadata from information_schema: columns, keys, and anything that would prevent an undo.
 * It is cached, because reading it takes many queries.
 *
 * A temporary table may shadow a table of the same name, and a table may be altered while it is
 * cached. {@link TableCache.checkOf} detects both with SHOW CREATE TABLE. That check runs once in
 * each local transaction, after the table is locked against schema changes.
 */
import { refuse } from '@settee/drivers/internal'
import {
  errnoOf,
  queryCatalog,
  textOf,
  type MysqlSession,
  type RawResult,
  type RawValue,
} from '@settee/drivers/internal/mysql'
import { remember, type Clock } from '@settee/kit/internal'
import { inQuotes } from '../in-quotes.ts'
import { columnTypeOf, quoteName, type ColumnType } from './column-types.ts'
import type { InternalStatement } from './compound-statement.ts'
import { describeConstraints } from './constraints.ts'
import { compareReferences, readForeignKeys, readReferences } from './foreign-keys.ts'
import { readVisibility } from './privileges.ts'
import {
  isTemporary,
  refusalOfColumn,
  refusalOfDefinition,
  refusalOfHiddenTriggers,
  refusalOfKey,
  refusalOfKind,
  refusalOfUndoLog,
  refuseTemporary,
} from './table-refusals.ts'
import type { Column, IndexPart, Table, UniqueKey } from './table.ts'
import { buildTriggerQuery, readTriggers, triggerVersionOf } from './triggers.ts'
import type { UndoTable } from './undo-table.ts'

export interface TableCache {
  /** The resource's own database. Names of its tables are not qualified. */
  readonly database: string | undefined
  /**
   * Looks up a table; undefined if it does not exist. The default schema is the session's database.
   */
  byName(
    session: MysqlSession,
    name: string,
    schema: string | undefined,
  ): Promise<Table | undefined>
  /**
   * Returns a check that the table still matches its cached metadata in this session.
   * @param mayCascade whether to check for newly added foreign keys of other tables too.
   */
  checkOf(table: Table, mayCascade: boolean): TableCheck
  /** Drops a table after a refusal, because the user may then fix its cause. */
  forget(table: Table): void
  /** Clears the cache, after an error that shows a schema change. */
  clear(): void
}

export interface TableCheck {
  /** Identifies the check: equivalent checks have the same name. */
  readonly name: string
  readonly statements: readonly InternalStatement[]
  /**
   * @param answers the results of the statements.
   * @throws SETTEE_TX_UNSUPPORTED_SQL when the table has changed; the next lookup reloads it.
   */
  verify(answers: RawResult['answers']): void
}

export interface TableCacheOptions {
  /** How long table metadata is cached, in ms. */
  readonly ttlMs: number
  /** Maximum number of cached tables. */
  readonly maxTables: number
  /** The resource's own database. Names of its tables are not qualified. */
  readonly database: string | undefined
  readonly undoTable: UndoTable
  /** If set, every change to any table is refused with this error. */
  readonly refusal: Error | undefined
  readonly clock: Clock
}

export function createTableCache(options: TableCacheOptions): TableCache {
  const { clock, maxTables, ttlMs } = options
  const tables = new Map<string, { table: Table; expiresMs: number }>()

  return {
    database: options.database,
    async byName(session, name, schema) {
      if (options.refusal !== undefined) throw options.refusal
      const database = schema ?? (await session.state()).database
      if (database === undefined) return undefined
      const key = `${quoteName(database)}.${quoteName(name)}`
      const cached = tables.get(key)
      // A cached refusal is not reused, because the user may have fixed its cause.
      const isFresh = cached !== undefined && cached.expiresMs > clock.monotonic()
      if (isFresh && cached.table.refusal === undefined) return cached.table
      const table = await loadTable(session, database, name, options)
      if (table === undefined) tables.delete(key)
      else remember(tables, maxTables, key, { table, expiresMs: clock.monotonic() + ttlMs })
      return table
    },
    checkOf(table, mayCascade) {
      const [schema, name] = [table.schema, bareNameOf(table)]
      const references = mayCascade ? compareReferences(table.references, schema, name) : undefined
      const statements = [
        { sql: `SHOW CREATE TABLE ${table.sql}` },
        { sql: buildTriggerQuery(schema, name, table.triggers.length > 0), isRecurring: true },
        // SHOW CREATE TABLE does not list the foreign keys of other tables.
        ...(references === undefined ? [] : [{ sql: references.sql, isRecurring: true }]),
      ]
      const verify: TableCheck['verify'] = ([createTableRows, triggers, referenceRows]) => {
        const definition = extractDefinition(createTableRows!)
        const isSame =
          definition === table.definition && triggerVersionOf(triggers!) === table.triggerVersion
        const change = references?.findChange(referenceRows!) ?? 'none'
        if (isSame && change === 'none') return
        tables.clear()
        if (isSame && change === 'withoutActions') return
        const reason = isTemporary(definition ?? '')
          ? 'the session has a temporary table with this name, which other sessions cannot see'
          : 'the table was altered meanwhile, or a trigger or a referencing foreign key was added'
        throw refuse(
          `a change to table ${inQuotes(table.name)}`,
          reason,
          'try again, or use a table with a different name',
        )
      }
      return { name: `${table.sql}${mayCascade ? ' cascades' : ''}`, statements, verify }
    },
    forget(table) {
      for (const [key, cached] of tables) if (cached.table === table) tables.delete(key)
    },
    clear: () => tables.clear(),
  }
}

/** Finds a table by its name in the undo log, which omits the resource's own database. */
export function findLoggedTable(
  session: MysqlSession,
  tables: TableCache,
  text: string,
): Promise<Table | undefined> {
  const parts = Array.from(text.matchAll(/`((?:[^`]|``)*)`|[^.`]+/g), ([part, quoted]) =>
    quoted === undefined ? part : quoted.replaceAll('``', '`'),
  )
  const [name = text, schema = tables.database] = parts.toReversed()
  return tables.byName(session, name, schema)
}

/** Loads the metadata of a table, whatever letter case the server stores its name in. */
async function loadTable(
  session: MysqlSession,
  database: string,
  name: string,
  options: TableCacheOptions,
): Promise<Table | undefined> {
  const [tableRow] = await queryCatalog(session, tableSql, [database, name])
  if (tableRow === undefined) return loadTemporaryTable(session, database, name)
  const [schema = '', tableName = '', kind = '', engine, isTransactional] = tableRow.map(textOf)
  const keys = [schema, tableName]
  const sql = `${quoteName(schema)}.${quoteName(tableName)}`
  const subject = `a change to table "${schema}.${tableName}"`
  const { isMariadb } = await session.state()
  const indexes = await queryCatalog(session, indexSql(isMariadb), keys)
  const rows = await queryCatalog(session, columnSql, keys)
  const definition = kind === 'BASE TABLE' ? await readDefinition(session, sql) : undefined
  const columnsWithoutKey = rows.flatMap((row) => describeColumn(row) ?? [])
  const key = chooseKey(uniqueKeysOf(indexes, columnsWithoutKey), definition ?? '')
  const columns = columnsWithoutKey.map((column) => ({
    ...column,
    isPrimaryKey: key?.columns.includes(column) === true,
  }))
  const uniqueKeys = uniqueKeysOf(indexes, columns)
  const visibility = await readVisibility(session, schema, tableName)
  const { rows: triggerRows } = await session.run(buildTriggerQuery(schema, tableName, true))
  const nameOf = (someSchema: string, someTable: string): string =>
    (someSchema === options.database ? '' : `${quoteIfNeeded(someSchema)}.`) +
    quoteIfNeeded(someTable)
  const table = {
    schema,
    sql,
    name: nameOf(schema, tableName),
    isView: /VIEW/.test(kind),
    columns,
    keyName: key?.name ?? '',
    primaryKey: uniqueKeys.find((one) => one.name === key?.name)?.columns ?? [],
    uniqueKeys,
    foreignKeys: await readForeignKeys(session, schema, tableName),
    references: await readReferences(session, schema, tableName),
    triggers: await readTriggers(session, schema, triggerRows, columns),
    triggerVersion: triggerVersionOf(triggerRows),
    mayHaveHiddenCascades: !visibility.seesAllTables,
    refusal:
      (await refusalOfUndoLog(session, subject, options.undoTable)) ??
      refusalOfKind(subject, kind, engine ?? 'none', isTransactional === 'YES') ??
      refusalOfDefinition(subject, definition) ??
      refusalOfColumn(
        subject,
        rows.find((row) => typeOf(row) === undefined),
      ) ??
      (triggerRows.length > 0 ? undefined : refusalOfHiddenTriggers(subject, schema, visibility)) ??
      refusalOfKey(subject, key),
    definition: definition ?? '',
  }
  return { ...table, constraints: describeConstraints(table, nameOf) }
}

/**
 * The primary key, or else the first suitable unique key in the table's definition. The server
 * appends a new key there, so that the choice and the global locks stay the same.
 */
function chooseKey(keys: readonly UniqueKey[], definition: string): UniqueKey | undefined {
  const positionOf = ({ name }: UniqueKey): number =>
    definition.indexOf(`UNIQUE KEY ${quoteName(name)}`)
  return (
    keys.find(({ name }) => name === 'PRIMARY') ??
    keys
      .toSorted((a, b) => positionOf(a) - positionOf(b))
      .find(
        (key) => !key.columns.some((one) => one.isNullable) && refusalOfKey('', key) === undefined,
      )
  )
}

/** Handles temporary tables, which information_schema does not list. */
async function loadTemporaryTable(
  session: MysqlSession,
  database: string,
  name: string,
): Promise<Table | undefined> {
  const sql = `${quoteName(database)}.${quoteName(name)}`
  const definition = await readDefinition(session, sql)
  if (definition === undefined) return undefined
  return {
    schema: database,
    sql,
    name,
    isView: false,
    columns: [],
    primaryKey: [],
    uniqueKeys: [],
    keyName: '',
    foreignKeys: [],
    references: [],
    constraints: [],
    triggers: [],
    triggerVersion: '',
    mayHaveHiddenCascades: false,
    refusal: refuseTemporary(`a change to table "${database}.${name}"`),
    definition,
  }
}

// ------------------------------------------------------------------------------------- queries

const tableSql = `SELECT t.TABLE_SCHEMA, t.TABLE_NAME, t.TABLE_TYPE, t.ENGINE, e.TRANSACTIONS
FROM information_schema.TABLES t LEFT JOIN information_schema.ENGINES e ON e.ENGINE = t.ENGINE
WHERE t.TABLE_SCHEMA = ? AND t.TABLE_NAME = ?`

const columnSql = `SELECT COLUMN_NAME, DATA_TYPE, COLUMN_TYPE, CHARACTER_SET_NAME, COLLATION_NAME,
EXTRA, COLUMN_DEFAULT, IS_NULLABLE, GENERATION_EXPRESSION
FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? ORDER BY ORDINAL_POSITION`

const indexSql = (isMariadb: boolean): string => `SELECT INDEX_NAME, COLUMN_NAME, SUB_PART
${isMariadb ? '' : '/*!80013 , EXPRESSION */'}
FROM information_schema.STATISTICS WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? AND NON_UNIQUE = 0
ORDER BY INDEX_NAME, SEQ_IN_INDEX`

export function bareNameOf({ schema, sql }: Table): string {
  return sql.slice(quoteName(schema).length + 2, -1).replaceAll('``', '`')
}

/** Returns undefined if there is no such table. */
async function readDefinition(session: MysqlSession, sql: string): Promise<string | undefined> {
  try {
    return extractDefinition(await queryCatalog(session, `SHOW CREATE TABLE ${sql}`, []))
  } catch (error) {
    if (errnoOf(error) === noSuchTableErrno) return undefined
    throw error
  }
}

/** The server prints this value in the session's time zone. The metadata does not depend on it. */
const timestampDefault = /( timestamp\b[^'\n]* DEFAULT ')[\d :.-]+/g

/** The result of SHOW CREATE TABLE, without what differs while the table stays the same. */
function extractDefinition([row]: readonly (readonly RawValue[])[]): string | undefined {
  return textOf(row?.[1] ?? null)
    ?.replace(/ AUTO_INCREMENT=\d+/, '')
    .replace(timestampDefault, '$1')
}

const noSuchTableErrno = 1146

// --------------------------------------------------------------------------------- description

function typeOf(row: readonly RawValue[]): ColumnType | undefined {
  const [, typeName = '', typeSql = '', charset] = row.map(textOf)
  return columnTypeOf(typeName, typeSql, charset)
}

const clockCall = /^(?:current_timestamp|now|curdate|utc_timestamp|utc_date)(?:\(\d?\))?$/i

function describeColumn(row: readonly RawValue[]): Column | undefined {
  const type = typeOf(row)
  if (type === undefined) return undefined
  const [
    name = '',
    ,
    ,
    ,
    collation = '',
    extra = '',
    defaultValue,
    nullable,
    generationExpression,
  ] = row.map(textOf)
  const hasNullDefault = defaultValue === undefined || defaultValue === 'NULL'
  // MariaDB prints constant defaults as SQL literals. MySQL prints them without quotes, and marks
  // expression defaults as DEFAULT_GENERATED.
  const isExpression =
    /DEFAULT_GENERATED/i.test(extra) ||
    /^[a-z_`]\w*`?\s*\(|^nextval|^current_/i.test(defaultValue ?? '')
  return {
    name,
    type,
    isPrimaryKey: false,
    expression: generationExpression ?? '',
    collation,
    isAutoIncrement: /auto_increment/i.test(extra),
    isGenerated:
      /GENERATED/i.test(extra.replace(/DEFAULT_GENERATED/i, '')) ||
      (generationExpression ?? '') !== '',
    isInvisible: /INVISIBLE/i.test(extra),
    isOnUpdate: /on update/i.test(extra),
    isNullable: nullable === 'YES',
    defaultKind: hasNullDefault ? 'null' : isExpression ? 'expression' : 'constant',
    clockDefault: isExpression && clockCall.test(defaultValue ?? '') ? defaultValue : undefined,
    hasInsensitiveCollation: type.charset !== undefined && !/_(bin|cs)$/.test(collation),
  }
}

function uniqueKeysOf(
  rows: readonly (readonly RawValue[])[],
  columns: readonly Column[],
): readonly UniqueKey[] {
  const rowsByIndex = Map.groupBy(rows, ([index]) => textOf(index!)!)
  return Array.from(rowsByIndex, ([name, indexRows]) => {
    const parts = indexRows.map((row): IndexPart => {
      const [, columnName, length, expression] = row.map(textOf)
      const column = columns.find((one) => one.name === columnName)
      return { column, length: length === undefined ? undefined : Number(length), expression }
    })
    const isPartial = parts.some(
      ({ column, length }) => column?.isGenerated !== false || length !== undefined,
    )
    return { name, parts, columns: parts.flatMap(({ column }) => column ?? []), isPartial }
  })
}

/** An identifier that is quoted only when necessary. */
function quoteIfNeeded(name: string): string {
  return /^[A-Za-z_][\w$]*$/.test(name) ? name : quoteName(name)
}
