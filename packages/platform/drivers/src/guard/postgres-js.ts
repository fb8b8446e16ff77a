/**
 * Guards the query class of `postgres`. The handle of a query is its handler: the root function,
 * each transaction and each reserved connection has its own.
 */
import { currentContext } from '@settee/kit/internal'
import { override } from '../caller-context.ts'
import type { JsQuery, JsSql } from '../postgres/postgres-js/driver.ts'
import { scopeOf } from './barrier-scope.ts'
import { hookMethod, setRole, type Method } from './handles.ts'
import { findRefusal, isInTransaction, noteClaim, type Statement } from './verdict.ts'

/** @param prototype a query, or the prototype of its class. */
export function guardPostgresJs(prototype: object): void {
  hookMethod(
    prototype,
    'handle',
    (handle) =>
      function (this: JsQuery) {
        const refusal = this.executed ? undefined : check(this)
        if (refusal === undefined) return handle.call(this)
        override(this, 'executed', true)
        return this.reject(refusal)
      },
  )
}

function check(query: JsQuery): Error | undefined {
  const context = currentContext()
  const scope = scopeOf(context)
  if (query.onlyDescribe || (scope === undefined && !isInTransaction(context))) return undefined
  const statement: Statement = {
    driver: 'postgres',
    dialect: 'postgres',
    handle: query.handler,
    database: undefined,
    // A query of `sql.file` gets its text later.
    get text() {
      return query.strings.length === 0 ? undefined : textOf(query)
    },
  }
  if (scope !== undefined) noteClaim(scope, statement, query.handler)
  return findRefusal(context, statement)
}

/** The text with its fragments, and without its values. */
function textOf(query: JsQuery): string {
  const partOf = (value: unknown): string => {
    if (value instanceof query.constructor) return textOf(value as JsQuery)
    return Array.isArray(value) && value[0] instanceof query.constructor
      ? value.map(partOf).join(' ')
      : '?'
  }
  return query.strings.reduce((text, next, index) => text + partOf(query.args[index - 1]) + next)
}

/** Also declares the transactions, reserved connections and files of `sql`. */
export function declarePostgresJsOutside<Sql extends JsSql>(sql: Sql): Sql {
  setRole(sql.unsafe('').handler, 'outside')
  const wrap = (name: string, call: (method: Method, args: unknown[]) => unknown): void => {
    const method = Reflect.get(sql, name) as Method | undefined
    if (method !== undefined) override(sql, name, (...args: unknown[]) => call(method, args))
  }
  const declareScope = (work: unknown): unknown =>
    typeof work === 'function'
      ? (scope: JsSql) => (work as Method)(declarePostgresJsOutside(scope))
      : work
  wrap('begin', (begin, args) => begin(...args.map(declareScope)))
  wrap('savepoint', (savepoint, args) =>
    Array.isArray(args[0])
      ? savepoint(declareScope((scope: Method) => scope(...args)))
      : savepoint(...args.map(declareScope)),
  )
  wrap('reserve', (reserve) => (reserve() as Promise<JsSql>).then(declarePostgresJsOutside))
  wrap('file', (file, args) => {
    const query = file(...args) as JsQuery
    setRole(query.handler, 'outside')
    return query
  })
  return sql
}
