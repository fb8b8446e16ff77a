/** Stops the clock of a session, so that NOW() is the same in several statements. */
import { errnoOf, type MysqlSession } from '@settee/drivers/internal/mysql'

/**
 * @param aheadSeconds is added to the session's time.
 * @param work is told whether the clock has stopped. MariaDB's `secure_timestamp` can forbid that.
 */
export async function withFixedClock<Result>(
  session: MysqlSession,
  aheadSeconds: number,
  work: (isFixed: boolean) => Promise<Result>,
): Promise<Result> {
  const readTime = async (): Promise<string> =>
    String((await session.run('SELECT CAST(@@timestamp AS DECIMAL(20, 6))')).rows[0]![0])
  // No variable shows whether the application has stopped the clock itself.
  const [earlier, time] = [await readTime(), await readTime()]
  try {
    await session.run(`SET timestamp = ${time} + ${aheadSeconds}`)
  } catch (error) {
    if (!forbiddenErrors.has(errnoOf(error) ?? 0)) throw error
    return work(false)
  }
  try {
    return await work(true)
  } finally {
    await session
      .run(`SET timestamp = ${earlier === time ? time : 'DEFAULT'}`)
      .catch(() => session.destroy())
  }
}

/** A missing privilege, and an option of the server. */
const forbiddenErrors: ReadonlySet<number> = new Set([1227, 1290])
