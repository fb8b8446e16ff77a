/**
 * Classifies statements with PostgreSQL's own grammar: AT mode can undo some, some need no undo,
 * and the rest are refused. This is an allowlist. An unknown statement is refused, because a
 * statement that ran without an undo log cannot be undone.
 *
 * The queries that read the images are spliced from the user's text (never generated from the tree,
 * which could change a literal), and parsed again to verify the splice. The before and after images
 * are read as follows (see returning.ts for RETURNING):
 *
 * ```
 * INSERT, ON CONFLICT DO NOTHING, DELETE, DELETE … USING     RETURNING t.*
 * UPDATE, UPDATE … FROM                from PostgreSQL 18 on  RETURNING old.*, new.*
 *                                      before, or with a      SELECT … FOR NO KEY UPDATE, then the
 *                                      BEFORE UPDATE trigger  UPDATE of those rows RETURNING t.*
 * INSERT … ON CONFLICT DO UPDATE       from 18 on             RETURNING old.*, new.*
 *                                      before                 a dry run first: dry-run.ts
 * MERGE                                from 18 on             RETURNING old.*, new.*
 * WITH clauses that write              writable-with.ts       as above, for each of them
 * SELECT … FOR UPDATE                  row-locks.ts           the rows, to check their global locks
 * CALL, DO, COPY FROM                  only with capture triggers
 * several in one string                each separately, in one local transaction
 * ```
 */
import { refuse } from '@settee/drivers/internal'
import { scanStatements, splitStatements, transactionPlan } from '@settee/drivers/internal/postgres'
import {
  nodeOf,
  withItemsOf,
  type Node,
  type RangeVar,
  type SelectStmt,
  type SqlText,
  type StatementNode,
} from '@settee/sql/internal/postgres'
import { captureRefusalOf, refuseUnlessCaptured } from './capture/refusal.ts'
import { keyedFormOf } from './lock-first/keyed-form.ts'
import { planPinnedUpdate } from './pinned-update.ts'
import {
  readsOldOfUpdate,
  targetsOf,
  type ChangePlan,
  type PassPlan,
  type Plan,
  type SinglePlan,
  type WritePlan,
} from './plan.ts'
import { lookupColumnsOf } from './preparable.ts'
import { findSources } from './read-sources.ts'
import { imageColumns, joinReturning, splitReturning } from './returning.ts'
import { planLock } from './row-locks.ts'
import { expectAllowed, refuseNested } from './statement-kinds.ts'
import { callsOf } from './function-calls.ts'
import { planWith } from './writable-with.ts'
import { returningOf, targetOf, type Analysis, type WriteNode } from './write-target.ts'

/**
 * Decides what to do with a statement.
 * @throws SETTEE_TX_UNSUPPORTED_SQL when it cannot be undone, with the reason and what to do.
 */
export function analyzeSql(analysis: Analysis, text: string): Plan {
  const sql = scanStatements(analysis.grammar, text)
  if (sql.tokens.length === 0) return { kind: 'PASS', calls: [] }
  const parts = splitStatements(analysis.grammar, sql)
  if (parts.length === 1) return analyzeOne(analysis, sql)
  return {
    kind: 'MANY',
    statements: parts.map((part) => ({
      text: part,
      plan: analyzeOne(analysis, analysis.grammar.scan(part)),
    })),
  }
}

function analyzeOne(analysis: Analysis, sql: SqlText): SinglePlan {
  const statement = expectAllowed(analysis.grammar, sql.text)
  const sources = findSources(statement)
  const reading = sources.length === 0 ? {} : { sources }
  try {
    return {
      ...addFallback(analysis, sql.text, planStatement(analysis, sql, statement)),
      ...reading,
    }
  } catch (error) {
    const refusal = captureRefusalOf(error)
    if (refusal === undefined) throw error
    return { kind: 'OPAQUE', calls: callsOf(statement.node), refusal, ...reading }
  }
}

/** Few tables need the fallback, so it is analysed on its first use. */
function addFallback({ grammar }: Analysis, text: string, plan: SinglePlan): SinglePlan {
  if (plan.kind !== 'WRITE' && plan.kind !== 'WITH') return plan
  if (!targetsOf(plan).some(readsOldOfUpdate)) return plan
  const analysis = { grammar, features: { hasReturningOld: false } }
  let fallback: SinglePlan | undefined
  const withoutOld = () => (fallback ??= analyzeOne(analysis, grammar.scan(text))) as ChangePlan
  return { ...plan, withoutOld }
}

const oneByOne = 'send its statements one by one'

function planStatement(analysis: Analysis, sql: SqlText, statement: StatementNode): SinglePlan {
  const { kind, node } = statement
  switch (kind) {
    case 'InsertStmt':
    case 'UpdateStmt':
    case 'DeleteStmt':
    case 'MergeStmt':
      if (hasWritingWith(node)) return planWith(analysis, sql, statement)
      return { ...planWrite(analysis, sql, statement), lookupColumns: lookupColumnsOf(statement) }
    case 'SelectStmt':
      if (hasWritingWith(node)) return planWith(analysis, sql, statement)
      refuseNested(node)
      return node.lockingClause === undefined
        ? { kind: 'PASS', calls: callsOf(node) }
        : planLock(analysis, sql, node)
    case 'DeclareCursorStmt':
      return planReadOnlyQuery(node.query, [
        'DECLARE of a cursor that locks or writes',
        'AT mode cannot determine which rows the cursor reaches',
        'declare a read-only cursor, and change the rows with UPDATE or DELETE',
      ])
    case 'CopyStmt':
      return planCopy(node)
    case 'CallStmt':
      throw refuseUnlessCaptured('CALL', 'AT mode cannot see what the procedure does', oneByOne)
    case 'DoStmt':
      throw refuseUnlessCaptured('DO', 'AT mode cannot see what the block does', oneByOne)
    case 'ConstraintsSetStmt':
      return { kind: 'PASS', calls: [], sets: 'constraints' }
    case 'VariableSetStmt':
      return { kind: 'PASS', calls: [], ...(node.name === 'role' && { sets: 'role' }) }
    case 'TransactionStmt':
      return transactionPlan(node)
    default:
      return { kind: 'PASS', calls: [] }
  }
}

function planCopy(node: Extract<StatementNode, { kind: 'CopyStmt' }>['node']): PassPlan {
  const refusal = [
    'COPY',
    'AT mode cannot determine which rows it writes',
    'use a multi-row INSERT',
  ] as const
  if (node.is_from === true) throw refuseUnlessCaptured(...refusal)
  if (node.filename !== undefined) throw refuse(...refusal)
  return node.query === undefined
    ? { kind: 'PASS', calls: [] }
    : planReadOnlyQuery(node.query, refusal)
}

/** Plans the query of a cursor or of COPY TO, and refuses it if it writes or locks. */
function planReadOnlyQuery(
  statement: Node | undefined,
  refusal: readonly [what: string, why: string, fix: string],
): PassPlan {
  const query = statement === undefined ? undefined : nodeOf(statement as never)
  const isReadOnly =
    query?.kind === 'SelectStmt' &&
    query.node.lockingClause === undefined &&
    !hasWritingWith(query.node)
  if (!isReadOnly) throw refuse(...refusal)
  refuseNested(query.node)
  return { kind: 'PASS', calls: callsOf(query.node), isStreamed: true }
}

function hasWritingWith({ withClause }: { withClause?: SelectStmt['withClause'] }): boolean {
  return withItemsOf(withClause).some(
    ({ ctequery: query }) =>
      query !== undefined && /^(Insert|Update|Delete|Merge)Stmt$/.test(Object.keys(query)[0]!),
  )
}

function planWrite(analysis: Analysis, sql: SqlText, statement: WriteNode): WritePlan {
  const { grammar, features } = analysis
  const target = targetOf(statement, features)
  const { node } = statement
  refuseNested(node, lockableTableOf(statement))
  const calls = callsOf(node)
  const keyed = keyedFormOf(sql, statement, calls)
  if (statement.kind === 'UpdateStmt' && !features.hasReturningOld) {
    const { pin, text } = planPinnedUpdate(grammar, sql, statement.node)
    const { whereClause, withClause, fromClause } = statement.node
    const repeatedCalls = callsOf([whereClause, withClause, fromClause], true)
    return {
      kind: 'WRITE',
      ...target,
      image: 'after',
      calls: [...repeatedCalls, ...calls],
      text,
      pin,
      keyed,
    }
  }
  const returning = returningOf(statement, target.image)
  const parts = splitReturning(sql, returning)
  const text = joinReturning(parts, imageColumns(returning.target, target.image, parts))
  expectAllowed(grammar, text)
  return { kind: 'WRITE', ...target, calls, text, pin: undefined, keyed }
}

/**
 * Returns the table whose rows a subquery may lock: the changed table, because the change takes the
 * global locks of its rows anyway.
 */
function lockableTableOf({ kind, node }: WriteNode): RangeVar | undefined {
  return kind === 'UpdateStmt' || kind === 'DeleteStmt' ? node.relation : undefined
}
