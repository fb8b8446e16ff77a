/**
 * Makes writes wait for global locks in a `postgres` transaction or reserved connection that was
 * opened outside of global transactions. postgres.js keeps the connection and ends the transaction;
 * the mode only runs the writes.
 */
import { memoize } from '../../memoize.ts'
import type { SqlMode } from '../mode.ts'
import { deliverResult } from './answer.ts'
import { JsConnection } from './connection.ts'
import { copyInProgressError } from './copy-stream.ts'
import type { JsQuery, JsRoot, JsSql } from './driver.ts'
import type { Run } from './query-hook.ts'
import { toInternalQuery } from './query-text.ts'
import { traceOutsideQuery } from './watch-query.ts'

/** Applies `outsideWrites.xidOf` to the text of a query. */
export function outsideXidOf(
  { outsideWrites }: SqlMode,
  root: JsRoot,
  query: JsQuery,
): string | undefined {
  if (outsideWrites === undefined || query.onlyDescribe === true) return undefined
  const { strings, args } = query
  if (strings.length === 1) return outsideWrites.xidOf(strings[0])
  // Only an object argument can be a SQL fragment or an identifier. Without any, the template
  // strings are the whole SQL text.
  if (!args.some((one) => typeof one === 'object')) return outsideWrites.xidOf(strings.join('?'))
  let text: string
  try {
    text = toInternalQuery(root, query).text
  } catch {
    // Ignore the error, because postgres.js rejects the query for the same reason.
    return undefined
  }
  return outsideWrites.xidOf(text)
}

const connectionOf = memoize((sql: JsSql, environment: SqlMode, root: JsRoot) => {
  const lease = { sql, isLost: false, lost: new Promise<never>(() => {}), release() {} }
  return new JsConnection(environment, root, lease)
})

/**
 * Returns a factory for the `Run` of each scope on one connection. All queries keep their order.
 */
export function createOutsideRunFactory(environment: SqlMode, root: JsRoot): (scope: JsSql) => Run {
  let queueTail: Promise<void> | undefined
  let connection: JsConnection | undefined

  async function runChecked(scope: JsSql, query: JsQuery, xid: string): Promise<boolean> {
    connection = connectionOf(scope, environment, root)
    const handled = await connection.runThroughMode(query, xid)
    if (handled === undefined) return false
    if ('conflict' in handled) throw handled.conflict.error
    await deliverResult(root, query, handled.result)
    return true
  }

  return (scope) => (query, send) => {
    if (connection?.isCopying === true) return query.reject(copyInProgressError())
    const xid = outsideXidOf(environment, root, query)
    traceOutsideQuery(environment, root, query)
    if (xid === undefined && queueTail === undefined) return send()
    const queuedRun = Promise.resolve(queueTail)
      .then(async () => {
        if (xid === undefined || !(await runChecked(scope, query, xid))) send()
      })
      .catch((error: unknown) => query.reject(error))
      .finally(() => {
        if (queueTail === queuedRun) queueTail = undefined
      })
    queueTail = queuedRun
    return queuedRun
  }
}
