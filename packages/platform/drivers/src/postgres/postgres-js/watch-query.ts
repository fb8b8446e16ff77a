/** Traces a `postgres` query until it is resolved or rejected, by postgres.js or by AT mode. */
import { Writable } from 'node:stream'
import { findTracedSpan, openOutsideSpan, type EndSpan } from '../../outside-span.ts'
import type { SeesOutsideWrites } from '../../outside-writes.ts'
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
  observeEnd(query, (error) => statement.end(error))
  return statement
}

/** Traces a query that postgres.js sends unchanged, outside of global transactions. */
export function traceOutsideQuery(
  { outsideWrites }: SeesOutsideWrites,
  root: JsRoot,
  query: JsQuery,
): void {
  const parent = findTracedSpan(outsideWrites)
  if (parent === undefined || query.cursorFn !== undefined || query.onlyDescribe === true) return
  const database = ['postgresql', root.options.database] as const
  observeEnd(query, openOutsideSpan(outsideWrites!, parent, database, textOf(root, query)))
}

function observeEnd(query: JsQuery, end: EndSpan): void {
  const resolve = query.resolve.bind(query)
  const reject = query.reject.bind(query)
  query.resolve = (result) => {
    // A COPY is resolved with its stream first, and is settled again when it has ended.
    if (!(result instanceof Writable)) end()
    resolve(result)
  }
  query.reject = (error) => {
    end(error)
    reject(error)
  }
}

function textOf(root: JsRoot, query: JsQuery): string | undefined {
  try {
    return toInternalQuery(root, query).text
  } catch {
    // The query fails with the same error when it runs.
    return undefined
  }
}
