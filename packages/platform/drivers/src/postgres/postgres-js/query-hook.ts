/**
 * Hooks into `handle` of the query class of `postgres`, which sends every query when it is awaited.
 * All `sql` functions share that class, so a query is identified by its handler: the root function,
 * each transaction and each reserved connection has its own. Existing references cannot bypass the
 * hook.
 */
// tidy: decodes its own files, because it must read SQL exactly as the driver does
import { readFile } from 'node:fs/promises'
import type { PathLike } from 'node:fs'
import { keepContext, override, runOutside } from '../../caller-context.ts'
import type { JsHandler, JsQuery, JsSql } from './driver.ts'
import { setRole } from '../../guard/handles.ts'
import { guardWrites } from '../../guard/install.ts'

/**
 * Runs a query that is about to be sent, in the context of the caller that awaits it.
 * @param send lets postgres.js send it unchanged.
 */
export type Run = (query: JsQuery, send: () => void) => void | Promise<void>

const hooks = new WeakMap<JsHandler, Run>()
const hookedPrototypes = new WeakSet<object>()

/** Whether {@link hookQueries} has been applied to this `sql` function. */
export function hasQueryHook(sql: JsSql): boolean {
  return hooks.has(sql.unsafe('').handler)
}

/** Routes every query of the function `sql` through `run`. */
export function hookQueries(sql: JsSql, run: Run): void {
  const probe = sql.unsafe('')
  if (!hookedPrototypes.has(Object.getPrototypeOf(probe) as object)) guardWrites(sql)
  const sqlHandler = probe.handler
  hookPrototype(Object.getPrototypeOf(probe) as JsQuery)
  hooks.set(sqlHandler, run)
  setRole(sqlHandler, 'wrapped')
  const file = sql.file.bind(sql)
  override(sql, 'file', (...args: Parameters<JsSql['file']>) => {
    const query = file(...args)
    hooks.set(query.handler, runFile(sqlHandler, run, args[0]))
    setRole(query.handler, 'wrapped')
    return query
  })
}

function hookPrototype(prototype: JsQuery): void {
  if (hookedPrototypes.has(prototype)) return
  hookedPrototypes.add(prototype)
  // oxlint-disable-next-line typescript/unbound-method -- called with each query as `this`
  const handle = prototype.handle as (this: JsQuery) => unknown
  override(prototype, 'handle', function (this: JsQuery) {
    const run = this.executed ? undefined : hooks.get(this.handler)
    if (run !== undefined) replaceHandler(this, run)
    return handle.call(this)
  })
}

/** postgres.js calls the handler in a later microtask, which has the current context. */
function replaceHandler(query: JsQuery, run: Run): void {
  const send = query.handler
  const handler = (sentQuery: JsQuery): void => {
    if (sentQuery.forEachFn !== undefined) sentQuery.forEachFn = keepContext(sentQuery.forEachFn)
    if (sentQuery.cursorFn !== undefined) sentQuery.cursorFn = keepContext(sentQuery.cursorFn)
    void run(sentQuery, () => runOutside(() => void send(sentQuery)))
  }
  query.handler = Object.assign(handler, { debug: send.debug })
  setRole(handler, 'wrapped')
}

/** Reads the file first: postgres.js reads it only when sending, but the hook needs its text. */
function runFile(sqlHandler: JsHandler, run: Run, path: unknown): Run {
  return async (query) => {
    try {
      query.strings = [await readFile(path as PathLike, 'utf8')]
    } catch (error) {
      return query.reject(error)
    }
    return run(query, () => runOutside(() => void sqlHandler(query)))
  }
}
