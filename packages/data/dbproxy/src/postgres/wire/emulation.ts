/**
 * The statements that the proxy executes itself when they name sharded tables: cursors and COPY.
 */
import { loadPostgresGrammar } from '@settee/sql/internal/postgres'
import { isOwnName } from '../../core/own-names.ts'
import { checkStatementLimits, type StatementLimits } from '../../core/statement-limits.ts'
import type { Statement } from '../../engine/ports.ts'
import { field, list, stringAt, Text, type Fields } from '../tree.ts'
import { runCopy } from './copy.ts'
import { DeclaredCursors } from './declared-cursors.ts'
import type { Form } from './link.ts'
import type { ClientSocket } from './client-socket.ts'
import type { WireReader, WireSession } from './results.ts'

export interface EmulationLimits extends StatementLimits {
  readonly maxMessageBytes: number
  readonly maxCursorBytes: number
}

/** Callbacks that the caller supplies for a COPY. */
export interface CopyHooks {
  /** Opens a transaction unless there is one. */
  begin(): void
  /** Sends the messages that must precede the first message of the COPY. */
  onStart(): void
}

const commentOrSpace = /\s+|\/\*[^]*?\*\/|--[^\n]*/y
const keyword = /(?:declare|fetch|move|close|copy)\b/iy

/** Whether the proxy may have to execute the statement itself. Checks only the first keyword. */
export function mayBeEmulated(text: string): boolean {
  keyword.lastIndex = commentOrSpace.lastIndex = 0
  while (commentOrSpace.test(text)) keyword.lastIndex = commentOrSpace.lastIndex
  return keyword.test(text)
}

export class Emulation {
  readonly cursors: DeclaredCursors
  readonly #client: ClientSocket
  readonly #session: WireSession
  readonly #limits: EmulationLimits

  constructor(client: ClientSocket, session: WireSession, limits: EmulationLimits) {
    this.cursors = new DeclaredCursors(session, limits.maxCursorBytes)
    this.#client = client
    this.#session = session
    this.#limits = limits
  }

  /**
   * Returns undefined for a statement that the session must run.
   * @param form undefined in a simple Query.
   */
  async run(
    statement: Statement,
    form: Form | undefined,
    hooks: CopyHooks,
  ): Promise<WireReader | undefined> {
    checkStatementLimits(statement.text, 'postgres', '', this.#limits)
    const grammar = await loadPostgresGrammar()
    let statements: readonly Fields[]
    try {
      statements = list(grammar.parse(statement.text), 'stmts')
    } catch {
      // The session reports the syntax error.
      return undefined
    }
    if (statements.length !== 1) return undefined
    const [kind, node] = Object.entries(field(statements[0], 'stmt')!)[0] as [string, Fields]
    const text = new Text(grammar, statement.text)
    if (kind === 'DeclareCursorStmt') return this.cursors.declare(node, text, statement)
    if (kind === 'FetchStmt') return this.cursors.fetch(node, form)
    if (kind === 'ClosePortalStmt') return this.cursors.close(node, statement.text)
    const session = this.#session
    if (kind !== 'CopyStmt') return undefined
    const fillsOwnTable = 'is_from' in node && isOwnName(stringAt(node, 'relation', 'relname')!)
    if (!fillsOwnTable && !(await session.namesShardedTable(statement.text))) return undefined
    if ('is_from' in node) hooks.begin()
    const maxRowBytes = this.#limits.maxMessageBytes
    return runCopy(node, text, {
      client: this.#client,
      session,
      maxRowBytes,
      onStart: () => hooks.onStart(),
    })
  }
}
