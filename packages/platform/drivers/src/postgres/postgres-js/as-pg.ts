/** Gives the connections of `postgres` the interface of `pg`, which the rest of AT mode uses. */
import { inDriver } from '../../watch-statement.ts'
import type { PgClient, PgPool, PgQuery, PgResult } from '../pg-driver.ts'
import { internalTypes } from '../pg-internals.ts'
import { JsStatements, type Send } from '../prepared/js-statements.ts'
import type { JsField, JsQuery, JsResponse, JsResult, JsRoot, JsSql } from './driver.ts'
import { sendInternal, type LeaseLike } from './lease.ts'
import { leaseFromPool, needsLease } from './pool-leases.ts'
import { exemptFromTransforms, type PlainColumns } from './transforms.ts'

/** Adapts the root function to a `pg` pool, for internal statements on any connection. */
export function asPool(sql: JsRoot): Omit<PgPool, 'connect'> {
  const { host, port, database } = sql.options
  return {
    options: { host: host[0], port: port[0], database },
    query: (query) =>
      inDriver(() => (needsLease(sql) ? runOnLease(sql, query) : runInternal(sql, sql, query))),
  }
}

async function runOnLease(sql: JsRoot, query: PgQuery): Promise<PgResult> {
  const lease = await leaseFromPool(sql)
  return runInternal(sql, lease.sql, query).finally(() => lease.release())
}

/** Adapts a leased connection to a `pg` client, for internal statements. */
export function asClient(
  root: JsRoot,
  lease: LeaseLike,
  onSend?: (query: JsQuery) => void,
): PgClient {
  const send: Send = (query, setUp) => runInternal(root, lease.sql, query, onSend, setUp)
  const { socketKey } = lease
  const runner = new JsStatements(root, socketKey ?? {}, send)
  return {
    preparedStatements: root.options.prepare && socketKey ? runner.statements : undefined,
    query: (query) => inDriver(() => runner.run(query)),
    queryAtomically: (...queries) => inDriver(() => runner.runAtomically(...queries)),
    async parse(text) {
      await sendInternal(lease.sql.unsafe(text).describe())
    },
    socketKey,
    isLost: () => lease.isLost,
    release: () => {},
    on: () => {},
    removeListener: () => {},
  }
}

async function runInternal(
  root: JsRoot,
  sql: JsSql,
  query: PgQuery,
  onSend: (query: JsQuery) => void = () => {},
  setUp = (jsQuery: JsQuery): PlainColumns => exemptFromTransforms(root.options, jsQuery),
): Promise<PgResult> {
  const values = (query.values ?? []).map((value) =>
    Array.isArray(value) ? arrayText(value as readonly (string | null)[]) : (value ?? null),
  )
  const internalQuery = sql.unsafe(query.text, values).raw()
  const plainColumns = setUp(internalQuery)
  onSend(internalQuery)
  const response = (await sendInternal(internalQuery)) as JsResult | readonly JsResult[]
  if ('columns' in response) return convert(query, response, plainColumns)
  // For several statements `pg` returns an array, although its type does not declare that.
  return response.map((result) => convert(query, result, plainColumns)) as unknown as PgResult
}

/** Formats an internal array of strings. The application's arrays arrive as typed parameters. */
function arrayText(items: readonly (string | null)[]): string {
  const cells = items.map((item) =>
    item === null ? 'NULL' : `"${item.replaceAll(/["\\]/g, '\\$&')}"`,
  )
  return `{${cells.join(',')}}`
}

function convert(query: PgQuery, result: JsResult, plainColumns: PlainColumns): JsResponse {
  const columns = plainColumns.columnsOf(result)
  const fields: JsField[] = columns.map((column) => ({
    name: plainColumns.nameOf(column),
    dataTypeID: column.type,
    tableID: column.table,
    format: 'text',
    column,
  }))
  const types = query.types ?? internalTypes
  const parsers = columns.map(({ type }) => types.getTypeParser(type, 'text'))
  const rows = ([...result] as (Uint8Array | null)[][]).map((row) => {
    const cells = row.map((cell, i) =>
      cell === null ? null : parsers[i]!(Buffer.from(cell).toString()),
    )
    if (query.rowMode === 'array') return cells
    return Object.fromEntries(fields.map(({ name }, i) => [name, cells[i]]))
  })
  const { command, count, state, statement } = result
  // An empty text has no `statement`.
  const { types: parameterTypes = [] } = (statement ?? {}) as { readonly types?: readonly number[] }
  const Result = result.constructor as JsResponse['Result']
  const response = { command: command ?? '', rowCount: count, rows, fields }
  return { ...response, state, types: parameterTypes, Result }
}
