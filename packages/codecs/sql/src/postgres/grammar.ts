/**
 * PostgreSQL's own grammar (libpg-query: the server's parser and scanner as WebAssembly). It is
 * loaded on first use, which takes about 10 ms and 3 MB.
 */
import type { Node, ParseResult, ScanToken, WithClause } from 'libpg-query'
import { sqlError } from '../errors.ts'
import { readTokens, type SqlText } from './sql-text.ts'

export interface PostgresGrammar {
  /**
   * Parses the statements of a text. Throws the server's own message for invalid SQL, and
   * SETTEE_SQL_TOO_DEEP for a text that exhausts the parser.
   */
  parse(text: string): ParseResult
  /** The tokens of a text with their positions. */
  scan(text: string): SqlText
}

let loading: Promise<PostgresGrammar> | undefined

/** Returns the grammar, which is loaded once per process. */
export function loadPostgresGrammar(): Promise<PostgresGrammar> {
  return (loading ??= createGrammar())
}

async function createGrammar(): Promise<PostgresGrammar> {
  const library = await import('libpg-query')
  await library.loadModule()
  // The scanner does not accept an empty text.
  const scan = (text: string): readonly ScanToken[] =>
    text === '' ? [] : translateExhaustion(() => library.scanSync(text).tokens)
  return {
    parse: (text) => translateExhaustion(() => library.parseSync(text)),
    scan: (text) => readTokens(scan, text),
  }
}

function translateExhaustion<Result>(call: () => Result): Result {
  try {
    return call()
  } catch (cause) {
    if (!isExhaustion(cause as Error)) throw cause
    const message = 'the text is nested too deeply or too large for the parser; split it up'
    throw sqlError('SETTEE_SQL_TOO_DEEP', message, { cause })
  }
}

/** The library has no error codes. After such an error it replaces its WebAssembly instance. */
function isExhaustion({ name, message }: Error): boolean {
  if (name === 'SqlError') return message === 'stack depth limit exceeded'
  return name === 'RuntimeError' || message.includes('WASM memory')
}

/** One statement as a tree: an object whose only key is its kind. */
export type Statement = NonNullable<NonNullable<ParseResult['stmts']>[number]['stmt']>

type KindOf<Union> = Union extends unknown ? keyof Union : never
type NodeOf<Union, Kind extends PropertyKey> =
  Union extends Record<Kind, infer Node> ? { kind: Kind; node: Node } : never

/** A statement's kind and its node, as a discriminated union. */
export type StatementNode = {
  [Kind in KindOf<Statement>]: NodeOf<Statement, Kind>
}[KindOf<Statement>]

/** Splits a statement into its kind and its node. */
export function nodeOf(statement: Statement): StatementNode {
  const [kind, node] = Object.entries(statement)[0]!
  return { kind, node } as StatementNode
}

/** One `name AS (query)` of a WITH clause. */
export type WithItem = Extract<Node, Record<'CommonTableExpr', unknown>>['CommonTableExpr']

/** The items of a WITH clause, in the order of the text; none without a clause. */
export function withItemsOf(clause: WithClause | undefined): WithItem[] {
  return (clause?.ctes ?? []).flatMap((item) =>
    'CommonTableExpr' in item ? [item['CommonTableExpr']] : [],
  )
}
