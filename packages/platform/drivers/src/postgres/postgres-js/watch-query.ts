/** Traces a `postgres` query until it is resolved or rejected, by postgres.js or by AT mode. */
import { Writable } from 'node:stream'
import { WatchedStatement, type Watched } from '../../watch-statement.ts'
import type { JsQuery, JsRoot } from './driver.ts'
import { toInternalQuery } from './query-text.ts'

/**
 * Undefined if tracing and metrics are off, and for a cursor, which is read at the caller's pace.
 */
export function watchQuery(
  { watch }: Watched,
  root: JsRoot,
  query: JsQuery,
): WatchedStatement | undefined {
  if (watch === undefined || query.cursorFn !== undefined) return undefined
  const statement = new WatchedStatement(watch, textOf(root, query))
  const resolve = query.resolve.bind(query)
  const reject = query.reject.bind(query)
  query.resolve = (result) => {
    // A COPY is resolved with its stream first, and is settled again when it has ended.
    if (!(result instanceof Writable)) statement.end()
    resolve(result)
  }
  query.reject = (error) => {
    statement.end(error)
    reject(error)
  }
  return statement
}

function textOf(root: JsRoot, query: JsQuery): string | undefined {
  try {
    return toInternalQuery(root, query).text
  } catch {
    // The query fails with the same error when it runs.
    return undefined
  }
}
