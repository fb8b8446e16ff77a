/**
 * A TypeScript service in its own process, so that it can be killed: `node … COORDINATOR
 * APPLICATION_ID DATABASES NAMESPACE`. It joins the transactions whose xids it receives.
 */
import { at as atMysql } from '@settee/at/mysql'
import { at as atPostgres, type SeataNamespace } from '@settee/at/postgres'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { messageOf } from '@settee/kit'
import { createTx, runWithXid } from '@settee/tx'
import type { ServiceResponse, ServiceDatabase, ServiceRequest } from './service.ts'

const [address, applicationId, databases, namespace] = process.argv.slice(2) as [
  string,
  string,
  string,
  SeataNamespace,
]
const tx = createTx({ address, applicationId })
const atOptions = { lockWaitMs: 5000, undoNamespace: namespace } as const
const runners = new Map<string, (statement: string) => Promise<void>>()
for (const database of JSON.parse(databases) as ServiceDatabase[]) {
  const { key, kind, host, port, user, password, name } = database
  const poolOptions = { host, port, user, password, database: name }
  if (kind === 'postgres') {
    const pool = atPostgres(tx, new pg.Pool(poolOptions), atOptions)
    runners.set(key, async (statement) => {
      await pool.query(statement)
    })
  } else {
    const pool = atMysql(tx, mysql.createPool(poolOptions), atOptions)
    runners.set(key, async (statement) => {
      await pool.query(statement)
    })
  }
}

process.on('message', (request: ServiceRequest) => void handleRequest(request))
process.once('disconnect', () => process.exit())
// The process must register with the coordinator before it can receive phase-two requests.
await tx.run({ name: 'ready' }, () => {})
process.send!({ id: 0 } satisfies ServiceResponse)

async function handleRequest({ id, xid, key, statements }: ServiceRequest): Promise<void> {
  try {
    await runWithXid(xid, async () => {
      for (const statement of statements) await runners.get(key)!(statement)
    })
    process.send!({ id } satisfies ServiceResponse)
  } catch (error) {
    process.send!({ id, error: messageOf(error) } satisfies ServiceResponse)
  }
}
