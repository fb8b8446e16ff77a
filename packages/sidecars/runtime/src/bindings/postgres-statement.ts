/** Runs one statement of an application on a connection of the driver `pg`. */
import type pg from 'pg'
import { dependsOnType, findFormat, toParameter } from './postgres-values.ts'

export interface Statement {
  readonly sql: string
  /** The JSON text of each parameter. */
  readonly parameters: readonly string[]
  /** Receives each row as a JSON array. Without it, rows are discarded. It must not throw. */
  readonly onRow: ((json: string) => void) | undefined
}

/** Resolves with the number of affected rows. After a rejection, close the connection. */
export async function runStatement(client: pg.Client, statement: Statement): Promise<number> {
  const { sql, parameters, onRow } = statement
  const typeIds = parameters.some(dependsOnType) ? await describeParameters(client, sql) : []
  const { Query } = client.constructor as unknown as typeof pg
  const query = new Query({
    text: sql,
    values: parameters.map((json, at) => toParameter(json, typeIds[at])),
    rowMode: 'array',
    types: { getTypeParser: findFormat },
    // This mode refuses several statements, whose rows could not be told apart.
    queryMode: onRow && 'extended',
  } as pg.QueryConfig)
  return new Promise((resolve, reject) => {
    // With this listener, the driver does not collect the rows.
    query.on('row', (row: (string | null)[]) =>
      onRow?.(`[${row.map((json) => json ?? 'null').join()}]`),
    )
    query.on('error', reject)
    query.on('end', (result) => resolve([result].flat().at(-1)?.rowCount ?? 0))
    client.query(query)
  })
}

/** Asks the server for the ids of the parameters' types. The statement is not executed. */
function describeParameters(client: pg.Client, sql: string): Promise<readonly number[]> {
  return new Promise((resolve, reject) => {
    let typeIds: readonly number[] = []
    client.query({
      submit(connection: pg.Connection) {
        connection.once('parameterDescription', (message: { dataTypeIDs: number[] }) => {
          typeIds = message.dataTypeIDs
        })
        connection.parse({ name: '', text: sql, types: [] }, true)
        connection.describe({ type: 'S' }, true)
        connection.sync()
      },
      handleRowDescription() {},
      handleError: reject,
      handleReadyForQuery: () => resolve(typeIds),
    })
  })
}

/** Resolves with whether `work` has left a transaction open on the connection. */
export async function leavesTransaction(
  { connection }: pg.Client,
  work: () => Promise<void>,
): Promise<boolean> {
  let isOpen = false
  const onReady = ({ status }: { status: string }): void => {
    isOpen = status !== 'I'
  }
  connection.on('readyForQuery', onReady)
  try {
    await work()
    return isOpen
  } finally {
    connection.off('readyForQuery', onReady)
  }
}
