/** Reports the end of a read that the driver sends unchanged; see ../read-result.ts. */
import { override } from '../caller-context.ts'
import { maxReadRows, readResultOf, type EndRead } from '../read-result.ts'
import type { PlainQuery } from './pg-internals.ts'
import type { JsQuery, JsResult } from './postgres-js/driver.ts'

/** For `pg`. It takes the rows in the server's text, before the application's parsers see them. */
export function observePgRead(query: PlainQuery, end: EndRead): void {
  const { handleRowDescription, handleDataRow, handleReadyForQuery } = query as unknown as Record<
    'handleRowDescription' | 'handleDataRow' | 'handleReadyForQuery',
    (message: unknown) => void
  >
  const rows: unknown[] = []
  let names: string[] | undefined
  if (end.needsRows === true && query.binary !== true) {
    override(query, 'handleRowDescription', (message: { fields: { name: string }[] }) => {
      names = message.fields.map(({ name }) => name)
      handleRowDescription.call(query, message)
    })
    override(query, 'handleDataRow', (message: { fields: unknown[] }) => {
      if (rows.length <= maxReadRows) rows.push(message.fields)
      handleDataRow.call(query, message)
    })
  }
  // After an error, the driver does not call this method.
  override(query, 'handleReadyForQuery', (connection: unknown) => {
    end(readResultOf(rows, names))
    handleReadyForQuery.call(query, connection)
  })
}

/** For `postgres`. The result of a cursor or of `forEach` lacks its rows. */
export function observeJsRead(query: JsQuery, end: EndRead): void {
  const resolve = query.resolve.bind(query)
  query.resolve = (result) => {
    if (!Array.isArray(result)) return resolve(result)
    const { columns, count } = result as JsResult
    const names = columns?.map(({ name }) => name)
    end(count === result.length ? readResultOf(result, names) : undefined)
    resolve(result)
  }
}
