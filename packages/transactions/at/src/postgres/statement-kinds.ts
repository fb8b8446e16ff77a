/**
 * The kinds of statements that may run inside a global transaction, and the refusals of the others.
 */
import { refuse } from '@settee/drivers/internal'
import { parseStatements } from '@settee/drivers/internal/postgres'
import {
  nodeOf,
  type PostgresGrammar,
  type RangeVar,
  type StatementNode,
} from '@settee/sql/internal/postgres'

/**
 * The kinds of statements that may run. analyze-sql.ts makes further checks on the kinds that can
 * change rows.
 */
const allowedKinds: ReadonlySet<string> = new Set([
  'InsertStmt',
  'UpdateStmt',
  'DeleteStmt',
  'MergeStmt',
  'SelectStmt',
  'DeclareCursorStmt',
  'CopyStmt',
  'CallStmt',
  'DoStmt',
  'FetchStmt',
  'ClosePortalStmt',
  'TransactionStmt',
  'VariableSetStmt',
  'VariableShowStmt',
  'ConstraintsSetStmt',
  'ListenStmt',
  'UnlistenStmt',
  'NotifyStmt',
  'LockStmt',
  'DiscardStmt',
  'DeallocateStmt',
])

/** Refusals with a specific message. Other kinds of statements get a generic message. */
const refusals: Readonly<Record<string, readonly [what: string, why: string, fix: string]>> = {
  TruncateStmt: ['TRUNCATE', 'AT mode cannot record the rows that it removes', 'use DELETE'],
  ExecuteStmt: [
    'EXECUTE',
    'AT mode does not know the SQL text of the named statement',
    "send the SQL text, or use the driver's {name, text, values}",
  ],
  PrepareStmt: [
    'PREPARE',
    'EXECUTE of a named statement is not supported',
    "send the SQL text, or use the driver's {name, text, values}",
  ],
  ExplainStmt: [
    'EXPLAIN',
    'with ANALYZE it runs the statement',
    'run EXPLAIN outside of the global transaction',
  ],
}

/** Parses a text that must be exactly one statement, of an allowed kind. */
export function expectAllowed(grammar: PostgresGrammar, text: string): StatementNode {
  const statements = parseStatements(grammar, text)
  const statement = statements?.length === 1 ? statements[0]?.stmt : undefined
  if (statement === undefined) {
    throw refuse(
      'a statement',
      'AT mode cannot locate its clauses',
      'quote names that are SQL keywords',
    )
  }
  const node = nodeOf(statement)
  const { kind } = node
  if (allowedKinds.has(kind)) return node
  const refusal = refusals[kind]
  if (refusal !== undefined) throw refuse(...refusal)
  const isSchemaChange = /^(Create|Alter|Drop|Rename|Comment|Define|Index|View|Rule|Reindex|Grant)/
  const name = kind
    .replace(/Stmt$/, '')
    .replaceAll(/(?<=[a-z])(?=[A-Z])/g, ' ')
    .toUpperCase()
  throw isSchemaChange.test(kind)
    ? refuse(name, 'a schema change cannot be undone', 'run it outside of the global transaction')
    : refuse(
        name,
        'AT mode does not know whether it can be undone',
        'run it outside of the global transaction',
      )
}

/**
 * Refuses unsupported nested clauses: writing CTEs, SELECT INTO, and row locks in subqueries.
 * @param lockableTable the table whose rows a subquery may lock, because the statement changes them.
 */
export function refuseNested(node: object, lockableTable?: RangeVar, isTop = true): void {
  if (!isTop && 'lockingClause' in node && !locksOnlyTable(node, lockableTable)) {
    throw refuse(
      'FOR UPDATE in a subquery',
      'AT mode cannot determine which rows it locks',
      'send it as a separate statement',
    )
  }
  for (const [key, value] of Object.entries(node) as [string, unknown][]) {
    if (typeof value !== 'object' || value === null) continue
    if (key === 'intoClause') {
      throw refuse(
        'SELECT INTO',
        'it creates a table',
        'create the table first and use INSERT … SELECT',
      )
    }
    if (/^(Insert|Update|Delete|Merge)Stmt$/.test(key)) {
      throw refuse(
        'a nested WITH clause that writes',
        'its changes cannot be distinguished from those of the enclosing statement',
        'move the clause to the start of the statement',
      )
    }
    refuseNested(value, lockableTable, false)
  }
}

function locksOnlyTable(select: object, lockableTable: RangeVar | undefined): boolean {
  const from: readonly unknown[] =
    'fromClause' in select && Array.isArray(select.fromClause) ? select.fromClause : []
  const tables = from as readonly { readonly RangeVar?: RangeVar }[]
  return (
    lockableTable !== undefined &&
    tables.length === 1 &&
    tables[0]!.RangeVar?.relname === lockableTable.relname &&
    tables[0]!.RangeVar?.schemaname === lockableTable.schemaname
  )
}
