/**
 * Sends several statements in one text, and prepares those that recur. The server skips the
 * statements after the first failure, so a COMMIT can safely follow a write.
 *
 * A proxy may route a text by its first statement, or move a session to another connection. So the
 * batcher is by default used only if the server itself has answered the handshake.
 */
import { PreparedStatements } from './prepared-statements.ts'
import { settingsToOverride } from './session-state.ts'
import type {
  Batcher,
  BoundValue,
  InternalStatement,
  MysqlSession,
  RawResult,
  SessionState,
} from './session.ts'
import { writeLiteral, writeValues } from './sql-literals.ts'

export interface JoinedResult extends RawResult {
  readonly driverResult?: unknown
}

/** What a driver offers to send several statements in one text. */
export interface MultiStatements {
  readonly isOn: boolean
  readonly receivedBytes: number
  /** Whether the application has paused the connection. */
  readonly isPaused: boolean
  /** Asks the server to accept them. It may stay off. */
  turnOn(): Promise<void>
  /** @param results receives the result of each statement that succeeds. */
  run(text: string, results: JoinedResult[]): Promise<unknown>
}

/** A longer statement is sent alone, because the joined text might exceed max_allowed_packet. */
const maxJoinedLength = 160 * 1024

/** Whether the server could find a second statement in the text, however it reads the quotes. */
export function mayHaveSecondStatement(sql: string): boolean {
  // A latin1 connection sends only the low byte of each character.
  const text = /[\u0100-\uffff]/.test(sql) ? Buffer.from(sql, 'latin1').toString('latin1') : sql
  return /;[\t\n\r ]*[^\t\n\r ]/.test(text)
}

export function isJoinable(sql: string): boolean {
  return sql.length <= maxJoinedLength && !mayHaveSecondStatement(`${sql}.`)
}

export class StatementBatcher implements Batcher {
  readonly prepared: PreparedStatements
  readonly #session: MysqlSession
  readonly #multi: MultiStatements | undefined

  constructor(session: MysqlSession, multi: MultiStatements | undefined) {
    this.#session = session
    this.#multi = multi
    this.prepared = new PreparedStatements(
      session,
      (text) => multi?.run(text, []) ?? session.run(text),
    )
  }

  async canJoin(): Promise<boolean> {
    if (this.#multi?.isOn === false) await this.#multi.turnOn()
    return this.#multi?.isOn === true
  }

  async run(statements: readonly InternalStatement[]): Promise<RawResult[]> {
    const state = await this.#session.state()
    for (const { sql, isRecurring } of statements)
      if (isRecurring && state.changedSettings.length === 0 && this.prepared.noteUse(sql))
        await this.prepared.prepare(sql)
    const results: JoinedResult[] = []
    while (results.length < statements.length) {
      const start = results.length
      const texts = this.#joinableTexts(statements.slice(start), state)
      try {
        if (texts.length > 0) await this.#multi!.run(texts.join('\n;'), results)
        else results.push(await this.#session.run(this.#textOf(statements[start]!, state)))
      } catch (error) {
        const { sql, originalSql } = statements[results.length] ?? statements.at(-1)!
        if (this.prepared.dropIfLost(sql, error)) continue
        if (texts.length > 0 && error instanceof Error && 'sql' in error)
          error.sql = originalSql ?? texts[results.length - start]
        throw error
      } finally {
        for (let i = start; i < results.length; i++)
          statements[i]!.onSuccess?.(results[i]!.driverResult)
      }
    }
    return results
  }

  /** The texts of the leading statements that can be sent together. */
  #joinableTexts(statements: readonly InternalStatement[], state: SessionState): string[] {
    const texts: string[] = []
    for (const statement of this.#multi === undefined ? [] : statements) {
      const text = this.#textOf(statement, state)
      const isApplications = statement.onSuccess !== undefined
      if (!isApplications && settingsToOverride(text, state).length > 0) break
      if (!isApplications && !statement.isRecurring && !isJoinable(text)) break
      texts.push(text)
      if (!this.#multi!.isOn) break
    }
    return texts
  }

  #textOf({ sql, values = [], isRecurring }: InternalStatement, state: SessionState): string {
    const write = (value: unknown): string => writeLiteral(value as BoundValue, state)
    const name = isRecurring && state.changedSettings.length === 0 && this.prepared.nameOf(sql)
    if (values.length === 0) return name ? `EXECUTE ${name}` : sql
    return name
      ? `EXECUTE ${name} USING ${values.map(write).join(', ')}`
      : writeValues(sql, values, state, write)
  }
}
