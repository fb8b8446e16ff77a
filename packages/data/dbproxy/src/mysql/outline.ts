/** Converts MySQL statements to outlines. */
import { isSetteeError } from '@settee/kit/internal'
import { parseMysql, parseSqlMode, walkMysql } from '@settee/sql/internal/mysql'
import type * as Ast from '@settee/sql/internal/mysql'
import { emptyQuery, type Body, type Change, type Insert } from '../core/outline.ts'
import type { Outline, SchemaChange, Setting, Source } from '../core/outline.ts'
import { wordsIn } from '../core/plan-schema.ts'
import type { Named, Range, TableName } from '../core/ranges.ts'
import type { ParseResult } from '../engine/dialect.ts'
import { refuse, refuseDatabase } from '../errors.ts'
import { hideOwnTables } from './hide-own-tables.ts'
import { callsIn, clausesOf, expressionOf, nameOf, QueryReader, termOf } from './outline-query.ts'
import { structureOf } from './select-structure.ts'

const actions = { releaseSavepoint: 'release', rollbackToSavepoint: 'back' } as const
const charsets = /^(?:utf8\w*|latin1|ascii|binary)$/i
const renamePattern =
  /\bRENAME\s+(?!COLUMN\b|INDEX\b|KEY\b)(?:TO\s+|AS\s+)?(?:\S+\.)?[`"]?([^\s`",;]+)/i
const qualifiedName = '(?:(?:`[^`]+`|[^\\s.]+)\\.)?(`[^`]+`|[^\\s;]+)'
/** Matches the names of a trigger and its table, which the parser does not read. */
const triggerHead = new RegExp(
  `\\bTRIGGER\\s+(?:IF\\s+(?:NOT\\s+)?EXISTS\\s+)?${qualifiedName}(?:\\s+(?:BEFORE|AFTER)\\s+\\w+\\s+ON\\s+${qualifiedName})?`,
  'i',
)
/** Objects that belong to the server, not to a database. */
const serverWideObjects = /^(?:DATABASE|SCHEMA|USER|ROLE|SERVER|TABLESPACE|EVENT)$/

/** @throws SETTEE_DBPROXY_REFUSED, and the parser's errors for texts that are unsafe to parse. */
export function parseMysqlText(text: string, mode: string, maxDepth = 200): ParseResult {
  let statements
  try {
    // The parser's own limits are lifted: the engine has already limited the length, and
    // Connector/J sends a whole batch of statements as one text.
    const limits = { maxTextLength: 2 ** 30, maxStatements: 2 ** 30, maxDepth }
    statements = parseMysql(text, parseSqlMode(mode), limits)
  } catch (error) {
    if (isSetteeError(error, 'SETTEE_SQL_SYNTAX')) return { kind: 'unreadable', error }
    throw error
  }
  if (statements.length > 1) {
    return { kind: 'many', texts: statements.map(({ start, end }) => text.slice(start, end)) }
  }
  const [statement] = statements
  const body: Body = statement === undefined ? { kind: 'report' } : bodyOf(statement, text)
  const collectedNames = collectNames(statement)
  const tables = [
    ...collectedNames.tables,
    ...(body.kind === 'schema' ? findTablesInDdl(body, text) : []),
  ]
  const readsCatalog =
    body.kind === 'select' &&
    tables.some(({ schema }) => /^information_schema$/i.test(schema ?? ''))
  const hidingText = readsCatalog ? hideOwnTables(statement!, text) : undefined
  const end = statement?.end ?? 0
  return { kind: 'one', outline: { ...collectedNames, tables, body, end, hidingText } }
}

/**
 * The parser reads only the beginning of a schema change, so any word of its query may be a table.
 */
function findTablesInDdl({ isView, copiesRows }: SchemaChange, text: string): TableName[] {
  const query = isView || copiesRows ? text.search(/\bSELECT\b/i) : -1
  const isReferenced = (start: number): boolean =>
    /\bREFERENCES\s+\S*$/i.test(text.slice(Math.max(0, start - 100), start))
  return [...wordsIn(text)]
    .filter(({ start }) => (query >= 0 && start > query) || isReferenced(start))
    .map((word) => ({ ...word, schema: undefined }))
}

function collectNames(statement: Ast.MysqlStatement | undefined): Omit<Outline, 'body' | 'end'> {
  const tables: TableName[] = []
  const calls: Named[] = []
  const qualifiers: (Range & { schema: string })[] = []
  let variables: Outline['variables'] = 'none'
  const visit = (one: Ast.AstNode): void => {
    const node = one as Ast.Expression | Ast.Star | Ast.Into | (Ast.TableName & { kind: undefined })
    const { kind, start } = node
    if (kind === 'call' && 'hasParentheses' in node) calls.push({ name: node.name, start })
    else if (kind === 'systemVariable' && /^(?:last_insert_id|identity)$/.test(node.name))
      calls.push({ name: 'last_insert_id', start })
    else if (kind === 'sequenceValue') calls.push({ name: 'nextval', start })
    else if (kind === 'assign' || kind === 'variables') variables = 'sets'
    else if (kind === 'userVariable' && variables === 'none') variables = 'reads'
    else if (kind === undefined && 'schema' in node) tables.push(nameOf(node))
    const isQualified = kind === undefined || kind === 'column' || kind === 'star'
    if (!isQualified || node.schema === undefined) return
    const next = kind === undefined ? node.name : node.table!
    qualifiers.push({ start: node.schema.start, end: next.start, schema: node.schema.name })
  }
  if (statement !== undefined) walkMysql(statement, visit)
  if (statement?.kind === 'delete' && statement.form !== 'single') statement.targets.forEach(visit)
  return { tables, calls, qualifiers, variables, parameters: () => statement?.parameters ?? [] }
}

function bodyOf(statement: Ast.MysqlStatement, text: string): Body {
  const reader = new QueryReader()
  const { kind, start } = statement
  if (kind === 'select') {
    const { query } = statement
    let locks = false
    walkMysql(query, (node) => void (locks ||= 'strength' in node))
    return {
      kind,
      query: reader.query(query),
      locks,
      clauses: () => clausesOf(statement, text),
      structure: () => structureOf(statement, text),
    }
  }
  if (kind === 'insert' || kind === 'replace') return insertOf(statement, reader)
  if (kind === 'update' || kind === 'delete') return changeOf(statement, reader)
  if (kind === 'set') return settingOf(statement, text)
  if (kind === 'lockTables') return tableListOf(statement, text)
  if (kind === 'use') return { kind, schema: statement.schema.name }
  if (kind === 'ddl') return schemaOf(statement, text)
  if (kind === 'show') {
    return {
      kind: /^\s*SHOW\s.*\b(?:WARNINGS|ERRORS)\b/is.test(text.slice(start)) ? 'last' : 'report',
    }
  }
  if (kind === 'transaction') {
    const { action, savepoint, chain, access } = statement
    return {
      kind: 'control',
      action:
        action === 'releaseSavepoint' || action === 'rollbackToSavepoint'
          ? actions[action]
          : action,
      savepoint: savepoint?.name.toLowerCase(),
      isChained: chain === true,
      isReadOnly: access === 'readOnly',
    }
  }
  if (kind === 'xa')
    throw refuse(
      start,
      'XA statements are not supported, because Settee uses XA to commit on several shards',
      'use BEGIN and COMMIT',
    )
  if (
    kind === 'prepared' &&
    /repare|Immediate/.test(statement.action) &&
    !/(?:FROM|IMMEDIATE)\s*['"]/i.test(text)
  ) {
    throw refuse(
      start,
      'the text of the prepared statement is not a literal, so it cannot be checked',
      "use the driver's prepared statements",
    )
  }
  return { kind: 'other' }
}

function tableListOf({ tables, isUnlock, end }: Ast.LockTablesStatement, text: string): Body {
  const items = tables.map((table, index) => {
    const next = tables[index + 1]
    const itemEnd = next === undefined ? end : text.lastIndexOf(',', next.start)
    return { start: table.start, end: itemEnd, table: nameOf(table) }
  })
  return { kind: 'tables', action: isUnlock ? 'unlock' : 'lock', items }
}

function serverWideOf({ object, verb }: Ast.DdlStatement, text: string): Body {
  // Dumps and setup scripts create their database if it does not exist.
  const isHarmless = verb === 'alter' || /\bIF\s+NOT\s+EXISTS\b/i.test(text)
  if (/^(?:DATABASE|SCHEMA)$/.test(object) && !isHarmless) throw refuseDatabase()
  return { kind: 'other' }
}

function schemaOf(statement: Ast.DdlStatement, text: string): Body {
  const { object, verb, isTemporary, start } = statement
  if (serverWideObjects.test(object)) return serverWideOf(statement, text)
  const trigger = object === 'TRIGGER' ? triggerHead.exec(text) : null
  const [, triggerName, triggerTable] = (trigger ?? []).map((name) =>
    name?.replaceAll(/[`"]/g, '').toLowerCase(),
  )
  const tables = triggerTable
    ? [{ name: triggerTable, schema: undefined, start }]
    : statement.tables.map(nameOf)
  const isView = object === 'VIEW'
  const newName = verb === 'alter' ? renamePattern.exec(text)?.[1] : undefined
  const creates = verb === 'create' || (isView && verb === 'alter')
  return {
    kind: 'schema',
    targets: creates || verb === 'alter' || verb === 'rename' ? tables.slice(0, 1) : tables,
    object: isView && !creates ? tables[0]?.name : verb === 'drop' ? triggerName : undefined,
    newNames:
      verb === 'rename'
        ? tables.map(({ name }) => name)
        : newName === undefined
          ? []
          : [newName.toLowerCase()],
    isView,
    isTemporary,
    copiesRows:
      object === 'TABLE' &&
      /\bSELECT\b/i.test(text.slice(start).replaceAll(/'[^']*'|`[^`]*`/g, '')),
    isAtomic: false,
  }
}

function settingOf({ items, start }: Ast.SetStatement, text: string): Setting | { kind: 'other' } {
  let isAutocommit: boolean | undefined
  const names = items.map((item) => {
    const itemText = text.slice(item.start, item.end)
    if (item.kind === 'other' && item.word !== 'ROLE') return undefined
    if ('scope' in item && /global|persist/.test(item.scope)) return undefined
    if ('charset' in item) checkCharset(item.charset ?? 'utf8', item.start)
    if (item.kind === 'userVariable') return `@${item.name.toLowerCase()}`
    if (item.kind !== 'variable')
      return item.kind === 'transaction' ? itemText.toLowerCase() : item.kind
    const value = text.slice(item.value.start, item.value.end).replaceAll(/['"]/g, '')
    if (item.name === 'character_set_client' && !value.startsWith('@'))
      checkCharset(value, item.start)
    if (/^(?:completion_type|insert_id)$/.test(item.name) && !/^(?:default|0)$/i.test(value)) {
      throw refuse(
        item.start,
        `each shard would apply ${item.name} separately`,
        'do not set this variable',
      )
    }
    if (item.name !== 'autocommit') return item.name
    if (!/^(?:0|1|on|off|true|false|default)$/i.test(value)) {
      throw refuse(item.start, 'the value of autocommit must be a constant', 'set it to 0 or 1')
    }
    isAutocommit = !/^(?:0|off|false)$/i.test(value)
    return item.name
  })
  if (names.every((name) => name === undefined)) return { kind: 'other' }
  if (names.includes(undefined))
    throw refuse(
      start,
      'the statement sets both session and global variables',
      'split the statement',
    )
  const isNext = items.some((item) => item.kind === 'transaction' && item.scope === 'implicit')
  return { kind: 'setting', scope: isNext ? 'next' : 'session', name: names.join(), isAutocommit }
}

function checkCharset(name: string, start: number): void {
  if (charsets.test(name)) return
  throw refuse(
    start,
    `Settee could read statements in the character set ${name} differently than the server`,
    'use utf8mb4',
  )
}

function changeOf(
  statement: Ast.UpdateStatement | Ast.DeleteStatement,
  reader: QueryReader,
): Change {
  const { from, subqueries } = reader.from(statement.tables)
  const { where, orderBy, start } = statement
  const items = statement.kind === 'update' ? statement.assignments.items : []
  const returning = statement.kind === 'delete' ? statement.returning : undefined
  const allAliases = from.flatMap(aliasesOf)
  const targetNames =
    statement.kind === 'update'
      ? items.flatMap(({ column }) => column.table?.name ?? allAliases)
      : statement.form === 'single'
        ? allAliases
        : statement.targets.map(({ name }) => name.name)
  return {
    kind: 'change',
    query: {
      ...emptyQuery,
      start,
      with: reader.with(statement.with),
      from,
      where: reader.condition(where?.condition),
      subqueries: [...subqueries, ...reader.subqueries([where, orderBy, returning, ...items])],
      hasLimit:
        statement.limit !== undefined ||
        callsIn([where, ...items]).some(({ name }) => name === 'rownum'),
    },
    // A server with case-insensitive names also finds a target that is spelled in a different case.
    targets: allAliases.filter((alias) =>
      targetNames.some((one) => one.toLowerCase() === alias.toLowerCase()),
    ),
    assignments: items.map(assignmentOf),
    parts() {
      const names: Range[] = []
      walkMysql(statement.tables, (node) => {
        if (node.kind === 'namedTable') names.push(rangeOf((node as Ast.NamedTable).name))
      })
      return {
        head: { start, end: statement.with?.end ?? start },
        tables: [rangeOf(statement.tables)],
        names,
        where: where && rangeOf(where),
        values: items.map(({ value }) => rangeOf(value)),
        isIgnore: statement.isIgnore,
      }
    },
  }
}

function rangeOf({ start, end }: Range): Range {
  return { start, end }
}

function assignmentOf({ column, value }: Ast.Assignment): Change['assignments'][number] {
  const isDefault = value.kind === 'default'
  return { column: termOf(column).column!, value: termOf(value), isDefault, start: column.start }
}

function aliasesOf(source: Source): string[] {
  return 'on' in source ? [...aliasesOf(source.left), ...aliasesOf(source.right)] : [source.alias]
}

function insertOf(statement: Ast.InsertStatement, reader: QueryReader): Insert {
  const { source, columns, onDuplicate, returning, rowAlias } = statement
  const set = source.kind === 'set' ? source.assignments : undefined
  const listedColumns = set?.map(({ column }) => column) ?? columns?.items
  const rows =
    source.kind === 'values'
      ? source.rows
      : set === undefined
        ? []
        : [{ start: set[0]!.start, end: source.end, values: set.map(({ value }) => value) }]
  const keepsValue = ({ column, value }: Ast.Assignment): boolean => {
    const sourceColumn = value.kind === 'valuesReference' ? value.column : value
    if (
      sourceColumn.kind !== 'column' ||
      sourceColumn.column.name.toLowerCase() !== column.column.name.toLowerCase()
    )
      return false
    return (
      sourceColumn.table === undefined ||
      [statement.table.name.name, rowAlias?.name.name].includes(sourceColumn.table.name)
    )
  }
  return {
    kind: 'insert',
    table: nameOf(statement.table),
    target: rangeOf(statement.table),
    head: { start: 0, end: 0 },
    source: rangeOf(source),
    columns: listedColumns?.map(({ column }) => column.name.toLowerCase()),
    columnsEnd: columns && columns.end - 1,
    overrideAt: undefined,
    rows: rows.map(({ start, end, values }) => ({
      start,
      end,
      values: values.map((value) => ({
        ...expressionOf(value),
        isDefault: value.kind === 'default',
      })),
    })),
    select: source.kind === 'query' ? reader.query(source.query) : undefined,
    rest: {
      ...emptyQuery,
      subqueries: reader.subqueries([
        source.kind === 'query' ? undefined : source,
        onDuplicate,
        returning,
      ]),
    },
    mayConflict: statement.isIgnore || onDuplicate !== undefined,
    conflict: undefined,
    assignments: (onDuplicate?.items ?? []).filter((item) => !keepsValue(item)).map(assignmentOf),
    assignedColumns: (onDuplicate?.items ?? []).map(({ column }) =>
      column.column.name.toLowerCase(),
    ),
    replaces: statement.kind === 'replace',
  }
}
