/**
 * Sends several internal statements in one round trip, through the session's batcher. If that
 * cannot join them, MariaDB gets a compound statement, and MySQL gets them one by one.
 *
 * ```
 * BEGIN NOT ATOMIC START TRANSACTION; SELECT … FOR UPDATE; SHOW CREATE TABLE …; END
 * ```
 *
 * On both servers, the statements after the first failure are skipped. If an earlier statement has
 * begun a transaction, that transaction stays open.
 */
import type {
  BoundValue,
  InternalStatement,
  MysqlSession,
  RawResult,
  SessionState,
} from '@settee/drivers/internal/mysql'
import { assert } from '@settee/kit/internal'

export type { InternalStatement }

/**
 * Runs one or more statements in order.
 * @returns the result of the last statement. Its `answers` hold the rows of every statement that
 *   returns rows.
 */
export async function runInOneRoundTrip(
  session: MysqlSession,
  statements: readonly InternalStatement[],
): Promise<RawResult> {
  assert(statements.length > 0, 'runInOneRoundTrip needs at least one statement')
  const { batcher } = session
  const isSeparate = statements.length > 1 && !(await batcher?.canJoin())
  if (isSeparate && acceptsCompoundStatement(await session.state())) {
    const text = statements.map(({ sql }) => sql).join(';\n')
    const values: BoundValue[] = []
    for (const statement of statements)
      for (const value of statement.values ?? []) values.push(value)
    return session.run(`BEGIN NOT ATOMIC ${text};\nEND`, values)
  }
  const results = batcher === undefined ? [] : await batcher.run(statements)
  for (const { sql, values } of statements.slice(results.length))
    results.push(await session.run(sql, values))
  return { ...results.at(-1)!, answers: results.flatMap(({ answers }) => answers) }
}

/** If session settings must be overridden, each statement has to be sent separately. */
function acceptsCompoundStatement({ changedForShow, isMariadb }: SessionState): boolean {
  return isMariadb && changedForShow.length === 0
}
