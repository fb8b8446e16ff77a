/** Converts PostgreSQL statements to outlines. */
import { isSetteeError } from '@settee/kit/internal'
import type { PostgresGrammar } from '@settee/sql/internal/postgres'
import { emptyQuery, type Body, type Change, type Insert, type InsertRow } from '../core/outline.ts'
import type { Outline, SchemaChange, TransactionAction } from '../core/outline.ts'
import type { UpdateParts } from '../core/outline.ts'
import type { Named, TableName } from '../core/ranges.ts'
import type { ParseResult } from '../engine/dialect.ts'
import { refuse, refuseDatabase } from '../errors.ts'
import { clausesOf } from './clauses.ts'
import { callNameOf, QueryReader } from './outline-query.ts'
import { structureOf } from './select-structure.ts'
import { configOf, constraintsOf, settingOf } from './outline-setting.ts'
import { tableListOf } from './outline-tables.ts'
import { field, list, Text, walk, stringAt, stringsAt, type Fields } from './tree.ts'
import { insertPartsOf, updatePartsOf } from './write-parts.ts'

const actions: Readonly<Record<string, TransactionAction>> = {
  BEGIN: 'begin',
  START: 'begin',
  COMMIT: 'commit',
  ROLLBACK: 'rollback',
  SAVEPOINT: 'savepoint',
  RELEASE: 'release',
  ROLLBACK_TO: 'back',
}
/** Statements about the server or the session, which run on the first shard. */
const serverStatements = /db|Database|Role|TableSpace|System|Subscription|Publication|Owned/
const schemaStatements =
  /^(?:Create|Alter|Drop|Index|View|Rename|Truncate|Comment|Grant|Define|CompositeType|Rule|Vacuum|Reindex|Cluster|Lock|RefreshMatView)/
const writeStatements = /^(?:Insert|Update|Delete|Merge)Stmt$/

/** @throws SETTEE_DBPROXY_REFUSED, SETTEE_SQL_TOO_DEEP. */
export function parsePostgres(grammar: PostgresGrammar, source: string): ParseResult {
  let statements
  try {
    statements = source.trim() === '' ? [] : list(grammar.parse(source), 'stmts')
  } catch (error) {
    // A text that exhausts the parser must not count as unreadable: the server may be able to parse
    // it, and would then run it unchecked.
    if (isSetteeError(error)) throw error
    return { kind: 'unreadable', error: error as Error }
  }
  if (statements.length > 1) {
    const bytes = Buffer.from(source)
    const texts = statements.map(({ stmt_location: at = 0, stmt_len: length = bytes.length }) =>
      bytes.toString('utf8', Number(at), Number(at) + Number(length)),
    )
    return { kind: 'many', texts }
  }
  const text = new Text(grammar, source)
  const reader = new QueryReader(text)
  const root = field(statements[0], 'stmt') ?? { VariableShowStmt: {} }
  const tables: TableName[] = []
  const calls: Named[] = []
  const kinds: string[] = []
  walk(root, (kind, node) => {
    kinds.push(kind)
    const name = callNameOf(kind, node)
    if (name !== undefined) calls.push({ name, start: text.startOf(node) })
    if ('relname' in node) tables.push(reader.nameOf(node))
    // The names after FOR UPDATE OF are aliases, not tables.
    return kind !== 'LockingClause'
  })
  const [kind, node] = Object.entries(root)[0] as [string, Fields]
  if (/^(?:Createdb|Dropdb|DropOwned)Stmt$/.test(kind)) throw refuseDatabase()
  const collected = {
    tables: tables.toSorted((one, other) => one.start - other.start),
    calls,
    kinds,
  }
  const outline: Outline = {
    body: bodyOf(kind, node, reader, collected),
    tables: collected.tables,
    calls,
    qualifiers: [],
    variables: 'none',
    get end() {
      return text.scanned.end
    },
    parameters: () =>
      text.tokens.flatMap(({ text: token, start, end }) =>
        /^\$\d+$/.test(token) ? { start, end, index: Number(token.slice(1)) - 1 } : [],
      ),
  }
  return { kind: 'one', outline }
}

interface CollectedNodes extends Pick<Outline, 'tables' | 'calls'> {
  readonly kinds: readonly string[]
}

function bodyOf(kind: string, node: Fields, reader: QueryReader, collected: CollectedNodes): Body {
  if (kind === 'TransactionStmt') return controlOf(node)
  if (kind === 'VariableSetStmt') return settingOf(node)
  if (kind === 'ConstraintsSetStmt') return constraintsOf(node)
  if (kind === 'DiscardStmt') return { kind: node['target'] === 'DISCARD_ALL' ? 'reset' : 'other' }
  if (kind === 'LockStmt' || kind === 'TruncateStmt') return tableListOf(kind, node, reader)
  if (kind === 'VariableShowStmt') return { kind: 'report' }
  if (kind === 'ExplainStmt') return explainOf(node, collected)
  const isSchema =
    (schemaStatements.test(kind) && !serverStatements.test(kind)) || 'intoClause' in node
  if (isSchema) return schemaOf(kind, node, collected)
  // Writes inside a WITH are not analyzed.
  if (collected.kinds.slice(1).some((one) => writeStatements.test(one))) return { kind: 'other' }
  if (kind === 'InsertStmt') return insertOf(node, reader)
  if (kind === 'UpdateStmt' || kind === 'DeleteStmt') return changeOf(node, reader)
  if (kind !== 'SelectStmt') return { kind: 'other' }
  if (collected.calls.some(({ name }) => name === 'set_config'))
    return configOf(node, reader, collected.tables)
  const locks = collected.kinds.includes('LockingClause')
  return {
    kind: 'select',
    query: reader.query(node),
    locks,
    clauses: () => clausesOf(node, reader),
    structure: () => structureOf(node, reader),
  }
}

function explainOf(node: Fields, { kinds }: CollectedNodes): Body {
  const isAnalyze = list(node, 'options').some(
    (one) => stringAt(one, 'DefElem', 'defname') === 'analyze',
  )
  const writes = kinds.some((one) => /^(?:Insert|Update|Delete|Merge|Create|Execute)/.test(one))
  return { kind: isAnalyze && writes ? 'other' : 'report' }
}

function controlOf(node: Fields): Body {
  const action = actions[stringAt(node, 'kind')!.slice('TRANS_STMT_'.length)]
  if (action === undefined) {
    throw refuse(
      0,
      'two-phase commit statements are not supported, because Settee uses them to commit on several shards',
      'use BEGIN and COMMIT',
    )
  }
  const savepoint = stringAt(node, 'savepoint_name')
  return { kind: 'control', action, savepoint, isChained: 'chain' in node, isReadOnly: false }
}

/** The table of a sequence's `OWNED BY table.column`, if there is one. */
function ownersOf(node: Fields): TableName[] {
  const option = list(node, 'options').find(
    (one) => stringAt(one, 'DefElem', 'defname') === 'owned_by',
  )
  const name = stringsAt(option, 'DefElem', 'arg', 'List', 'items').at(-2)
  return name === undefined ? [] : [{ name: name.toLowerCase(), schema: undefined, start: 0 }]
}

function schemaOf(kind: string, node: Fields, { tables }: CollectedNodes): SchemaChange {
  const type =
    ['removeType', 'objtype', 'renameType'].map((name) => stringAt(node, name)).find(Boolean) ?? ''
  const objectPaths = [...list(node, 'objects'), field(node, 'object')].map((one) =>
    stringsAt(one, 'List', 'items'),
  )
  const isTableMember = /COLUMN|TRIGGER|POLICY|TABCONSTRAINT|RULE/.test(type)
  const byName =
    /TABLE|VIEW|INDEX|SEQUENCE/.test(type) || isTableMember
      ? objectPaths.flatMap((path) => path.at(isTableMember ? -2 : -1) ?? [])
      : []
  const namedTables = [
    ...byName.map((name) => ({ name: name.toLowerCase(), schema: undefined, start: 0 })),
    ...tables,
  ]
  const isViewOrIndex = /VIEW|INDEX/.test(type) || node['kind'] === 'REINDEX_OBJECT_INDEX'
  const isSequence = kind === 'AlterSeqStmt' || type.includes('SEQUENCE')
  const targetsTables = !/Seq|Function|CompositeType/.test(kind) && !isSequence
  const owners = ownersOf(node)
  // A sequence that a table created is on the shards of that table.
  const needsLookup =
    isViewOrIndex || (isSequence && namedTables.length === 1 && owners.length === 0)
  const namesSeveral = /^(?:Drop|Truncate|Grant|Vacuum|Lock)Stmt$/.test(kind)
  const copiesRows = /CreateTableAs|Select|RefreshMatView/.test(kind)
  return {
    kind: 'schema',
    targets: targetsTables ? namedTables.slice(0, namesSeveral ? undefined : 1) : owners,
    object: needsLookup && !copiesRows ? namedTables[0]?.name : undefined,
    newNames:
      kind === 'RenameStmt' && type === 'OBJECT_TABLE'
        ? [stringAt(node, 'newname')!.toLowerCase()]
        : [],
    isView: kind === 'ViewStmt',
    isTemporary: JSON.stringify(node).includes('"relpersistence":"t"'),
    copiesRows,
    isAtomic: !('concurrent' in node) && !/Vacuum|Reindex|Cluster|Lock/.test(kind),
  }
}

function changeOf(node: Fields, reader: QueryReader): Change {
  const relation = field(node, 'relation')!
  const { from, subqueries } = reader.from([
    { RangeVar: relation },
    ...list(node, 'fromClause'),
    ...list(node, 'usingClause'),
  ])
  const alias = stringAt(relation, 'alias', 'aliasname') ?? stringAt(relation, 'relname')!
  const { whereClause, targetList, returningClause } = node
  const query = {
    ...emptyQuery,
    // The target of an UPDATE or DELETE is never a WITH query. It gets a schema here, so that it
    // cannot match the name of a WITH query.
    from: from.map((one, index) =>
      index === 0 && one.kind === 'table'
        ? { ...one, table: { ...one.table, schema: one.table.schema ?? '' } }
        : one,
    ),
    with: reader.with(node),
    where: reader.condition(field(whereClause)),
    subqueries: [...subqueries, ...reader.subqueries([whereClause, targetList, returningClause])],
    singleShardFeature: field(whereClause, 'CurrentOfExpr') && 'WHERE CURRENT OF',
  }
  const assignments = assignmentsOf(targetList, reader)
  const parts = (): UpdateParts => updatePartsOf(reader.text, relation, assignments)
  return { kind: 'change', query, targets: [alias], assignments, parts }
}

function assignmentsOf(targets: unknown, reader: QueryReader): Change['assignments'] {
  return list(targets).map((one) => {
    const target = field(one, 'ResTarget')!
    const column = { table: undefined, column: stringAt(target, 'name')!.toLowerCase() }
    const value = field(target, 'val')!
    const isDefault = 'SetToDefault' in value || 'MultiAssignRef' in value
    return { column, value: reader.term(value), isDefault, start: reader.text.startOf(target) }
  })
}

function insertOf(node: Fields, reader: QueryReader): Insert | { kind: 'other' } {
  const select = field(node, 'selectStmt', 'SelectStmt')
  if (select === undefined) return { kind: 'other' }
  const { text } = reader
  const keyword = text.tokens.findIndex(
    (token, at) => token.depth === 0 && text.wordAt(at) === 'VALUES' && text.wordAt(at + 1) === '(',
  )
  const isValues =
    'valuesLists' in select &&
    keyword >= 0 &&
    !['limitCount', 'limitOffset', 'withClause'].some((name) => name in select)
  const columns = list(node, 'cols').map((one) => field(one, 'ResTarget')!)
  const conflict = field(node, 'onConflictClause')
  const keys = list(conflict, 'infer', 'indexElems').map(
    (one) => stringAt(one, 'IndexElem', 'name')?.toLowerCase() ?? '',
  )
  const assignments = assignmentsOf(conflict?.['targetList'], reader)
  const columnsClose = columns[0] && text.closing(text.indexOf(columns[0]) - 1)
  return {
    kind: 'insert',
    ...insertPartsOf(text, field(node, 'relation')!, columnsClose),
    table: reader.nameOf(field(node, 'relation')!),
    columns:
      columns.length === 0 ? undefined : columns.map((one) => stringAt(one, 'name')!.toLowerCase()),
    columnsEnd: columnsClose && text.tokens[columnsClose]!.start,
    overrideAt:
      isValues && node['override'] === 'OVERRIDING_NOT_SET'
        ? text.tokens[keyword]!.start
        : undefined,
    rows: isValues ? rowsOf(list(select, 'valuesLists'), keyword + 1, reader) : [],
    select: isValues ? undefined : reader.query(select),
    rest: {
      ...emptyQuery,
      with: reader.with(node),
      subqueries: reader.subqueries([
        isValues ? select : undefined,
        conflict,
        node['returningClause'],
      ]),
    },
    mayConflict: conflict !== undefined,
    conflict: keys.length === 0 ? undefined : keys,
    assignedColumns: assignments.map(({ column }) => column.column),
    assignments: assignments.filter(({ column, value }) => value.column?.column !== column.column),
    replaces: false,
  }
}

function rowsOf(lists: readonly Fields[], first: number, reader: QueryReader): InsertRow[] {
  const { text } = reader
  let open = first
  return lists.map((one) => {
    const close = text.closing(open)
    const values = text.split(open + 1, close).map((part, index) => {
      const value = list(one, 'List', 'items')[index]!
      return { ...text.range(...part), ...reader.term(value), isDefault: 'SetToDefault' in value }
    })
    const row = { ...text.range(open, close + 1), values }
    open = close + 2
    return row
  })
}
