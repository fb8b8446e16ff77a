/**
 * Classifies a SQL text for XA mode. XA mode allows all changes and CALL; for other statements it
 * has the same rules as AT mode.
 */
import { refuse } from '@settee/drivers/internal'
import { parseStatements, planControl, questionIn } from '@settee/drivers/internal/mysql-statements'
import {
  walkMysql,
  type MysqlMode,
  type MysqlStatement,
  type TableName,
} from '@settee/sql/internal/mysql'

export interface Plan {
  /**
   * A `pass` statement changes no rows. A `read` statement may lock rows, and changes them only
   * through a function or view.
   */
  readonly kind: 'begin' | 'beginReading' | 'commit' | 'rollback' | 'pass' | 'read' | 'write'
  /** The tables that the statement changes. */
  readonly tables: readonly TableName[]
  /**
   * The name of a function in the statement that refers to the previous statement, such as
   * `ROW_COUNT()`.
   */
  readonly question?: string | undefined
  /** The words of a `read` or `write` statement, in lower case. */
  readonly words?: () => readonly string[]
}

/** @throws SETTEE_TX_UNSUPPORTED_SQL. */
export function planStatements(text: string, mode: MysqlMode): Plan {
  const statements = parseStatements(text, mode)
  const plans = statements.map((statement) => planStatement(statement, text))
  const words = (): readonly string[] => wordsOf(text)
  if (plans.length === 1) return { ...plans[0]!, words }
  if (statements.some(({ kind }) => kind === 'transaction' || kind === 'use')) {
    const subject = 'a multi-statement string with USE or transaction control'
    throw refuse(
      subject,
      'its branch is not known before it runs',
      'send the statements one by one',
    )
  }
  const kind = plans.every((plan) => plan.kind === 'pass') ? 'pass' : 'write'
  return { kind, tables: plans.flatMap(({ tables }) => tables), words }
}

function planStatement(statement: MysqlStatement, text: string): Plan {
  const { kind } = statement
  if (/^(?:insert|replace|update|delete|call)$/.test(kind))
    return { kind: 'write', tables: findChangedTables(statement) }
  if (kind === 'select') return { kind: 'read', tables: [], question: questionIn(statement) }
  const statementText = text.slice(statement.start, statement.end)
  const plan = planControl(text, statement)
  if (plan.kind === 'AUTOCOMMIT') throw refuseAutocommit()
  if (kind === 'transaction') {
    const { action, access } = statement
    if (access === 'readOnly') return { kind: 'beginReading', tables: [] }
    const isBoundary = action === 'begin' || action === 'commit' || action === 'rollback'
    return { kind: isBoundary ? action : 'pass', tables: [] }
  }
  // A statement without parentheses has neither a function call nor a subquery.
  const question = plan.kind === 'PASS' ? plan.question : undefined
  return { kind: statementText.includes('(') ? 'read' : 'pass', tables: [], question }
}

function findChangedTables(statement: MysqlStatement): readonly TableName[] {
  if (statement.kind === 'insert' || statement.kind === 'replace') return [statement.table]
  const tables: TableName[] = []
  if (statement.kind !== 'update' && statement.kind !== 'delete') return tables
  walkMysql(statement.tables, (node) => {
    if (node.kind === 'namedTable') tables.push((node as unknown as { name: TableName }).name)
  })
  return tables
}

export function wordsOf(text: string): readonly string[] {
  const words = text.toLowerCase().matchAll(/`([^`]+)`|[\w$\u0080-\uffff]+/g)
  return Array.from(words, ([word, quoted]) => quoted ?? word)
}

export function refuseAutocommit(): Error {
  const reason = 'an XA branch needs a statement that begins it'
  return refuse(
    'a session that sets autocommit',
    reason,
    'leave it at 1, and use START TRANSACTION',
  )
}
