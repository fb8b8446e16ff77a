/** Parses the statements of a global transaction, and plans those that AT and XA treat alike. */
import { messageOf } from '@settee/kit/internal'
import type {
  ParseResult,
  PostgresGrammar,
  SqlText,
  TransactionStmt,
} from '@settee/sql/internal/postgres'
import { refuse } from '../refuse.ts'
import type { Connection } from './pg-driver.ts'

/** Statements that begin or end a local transaction, or manage its savepoints. */
export type TransactionPlan =
  | { readonly kind: 'BEGIN' | 'COMMIT' | 'ROLLBACK' }
  | { readonly kind: 'SAVEPOINT' | 'ROLLBACK TO' | 'RELEASE'; readonly savepoint: string }

const parseErrors = new WeakSet<object>()

/**
 * Whether a statement was refused because the grammar cannot parse it. The server may accept it.
 */
export function isParseError(error: unknown): boolean {
  return typeof error === 'object' && error !== null && parseErrors.has(error)
}

/** Tokenises a text. A scanner error, such as an unterminated string, becomes a refusal. */
export function scanStatements(grammar: PostgresGrammar, text: string): SqlText {
  try {
    return grammar.scan(text)
  } catch (error) {
    parseStatements(grammar, text)
    throw error
  }
}

export function parseStatements(grammar: PostgresGrammar, text: string): ParseResult['stmts'] {
  try {
    return grammar.parse(text).stmts
  } catch (error) {
    const reason = `it cannot be parsed (${messageOf(error)})`
    const refusal = refuse('a statement', reason, 'correct the syntax')
    parseErrors.add(refusal)
    throw refusal
  }
}

/** The texts of the statements of a string. */
export function splitStatements(grammar: PostgresGrammar, sql: SqlText): readonly string[] {
  const count = parseStatements(grammar, sql.text)?.length
  const parts = sql.split()
  if (parts.length === count) return parts
  throw refuse(
    'several statements in one string',
    'one of them contains nested statements',
    'send each statement separately',
  )
}

export function transactionPlan(node: TransactionStmt): TransactionPlan {
  if (node.chain === true) {
    throw refuse(
      'AND CHAIN',
      'a branch must end together with its local transaction',
      'send COMMIT and BEGIN as separate statements',
    )
  }
  switch (node.kind) {
    case 'TRANS_STMT_BEGIN':
    case 'TRANS_STMT_START':
      return { kind: 'BEGIN' }
    case 'TRANS_STMT_COMMIT':
      return { kind: 'COMMIT' }
    case 'TRANS_STMT_ROLLBACK':
      return { kind: 'ROLLBACK' }
    case 'TRANS_STMT_SAVEPOINT':
      return { kind: 'SAVEPOINT', savepoint: node.savepoint_name! }
    case 'TRANS_STMT_ROLLBACK_TO':
      return { kind: 'ROLLBACK TO', savepoint: node.savepoint_name! }
    case 'TRANS_STMT_RELEASE':
      return { kind: 'RELEASE', savepoint: node.savepoint_name! }
    default:
      throw refuse(
        'PREPARE TRANSACTION',
        'the branch would outlive its connection',
        'use COMMIT; the coordinator decides the outcome',
      )
  }
}

const copyFromStdin =
  /^(?:\s|--[^\n]*\n|\/\*(?:[^*]|\*(?!\/))*\*\/)*copy\b(?!\s*\().*\bfrom\s+stdin\b/is

/** Whether a text starts with `COPY … FROM STDIN`, judged by its words. The mode parses it. */
export function isCopyFromStdin(text: unknown): text is string {
  return typeof text === 'string' && copyFromStdin.test(text)
}

export function refuseOnPool(kind: TransactionPlan['kind']): Error {
  return refuse(
    `${kind} on a pool`,
    'the next statement may run on a different connection',
    'use pool.transaction(…), or take a client with pool.connect()',
  )
}

/** @throws unless the server takes a backslash in a string literally, as the grammar does. */
export async function checkBackslash(client: Connection): Promise<void> {
  const { rows } = await client.query({ text: 'SHOW standard_conforming_strings' })
  const [row] = rows as [{ readonly standard_conforming_strings: string }]
  if (row.standard_conforming_strings === 'on') return
  throw refuse(
    'a statement with a backslash',
    'standard_conforming_strings is off, so the server may parse it differently than AT mode',
    'turn that setting on, or send the text as a parameter',
  )
}
