/** One service of the floor. Its arguments are its name, the database's URL, and the ports as JSON. */
import { createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { reportReady } from '@settee/bench'
import pg from 'pg'
import { connectLink, listen, openLink, post, services } from './floor-link.ts'
import type { Handlers, Service } from './floor-link.ts'
import { rowCount } from '../../loads/support/purchases.ts'

const [name, connectionString, portsJson] = process.argv.slice(2) as [Service, string, string]
const ports = JSON.parse(portsJson) as Record<Service | 'server' | 'external', number>
const pool = new pg.Pool({ connectionString })
/** About as long as a real undo log. */
const undoLog = 'x'.repeat(1200)
/** The same as between AT mode's deletions. */
const deletionPauseMs = 20
const committedXids: string[] = []
let deletion: Promise<unknown> = Promise.resolve()

const insertEntry = (purchase: number, kind: string = name): string =>
  `INSERT INTO entries VALUES ('${kind}-${purchase}', 'user-1', 100)`

/** Each statement is one round trip, and so is the undo log together with the commit. */
async function runBranch(purchase: number, statements: readonly string[]): Promise<void> {
  const client = await pool.connect()
  for (const statement of statements) await client.query(statement)
  await server('store', purchase)
  const row = `DEFAULT, 1, '${name}-${purchase}', '', '${undoLog}', 0, now(), now()`
  await client.query(`INSERT INTO undo_log VALUES (${row}); COMMIT`)
  client.release()
}

function deduct(purchase: number): Promise<void> {
  const row = `id = '${name}-${purchase % rowCount}'`
  return runBranch(purchase, [
    'BEGIN',
    `UPDATE balances SET amount = amount - 1 WHERE ${row} AND amount >= 1 RETURNING old.*, new.*`,
    `${insertEntry(purchase)} RETURNING *`,
    `SELECT amount FROM balances WHERE ${row}`,
  ])
}

function commitBranch(purchase: number): Promise<unknown> {
  if (committedXids.push(`${name}-${purchase}`) > 1) return deletion
  const text = 'DELETE FROM undo_log WHERE xid = ANY ($1)'
  deletion = deletion
    .then(() => sleep(deletionPauseMs))
    .then(() => pool.query(text, [committedXids.splice(0)]))
  return deletion
}

async function insertBehindBarrier(purchase: number, kind: string): Promise<void> {
  const client = await pool.connect()
  await client.query(`BEGIN; ${insertEntry(purchase, kind)} ON CONFLICT DO NOTHING`)
  await client.query('INSERT INTO scans VALUES ($1, $2)', [purchase, kind])
  await client.query('COMMIT')
  client.release()
}

const handlersOf: Record<Service, () => Handlers> = {
  order() {
    const [stock, account] = [connectLink(ports.stock), connectLink(ports.account)]
    return {
      commitBranch,
      async purchase(purchase) {
        await server('store', purchase) // The begin.
        await stock('purchase', purchase)
        await runBranch(purchase, [`BEGIN; ${insertEntry(purchase)} RETURNING *`])
        await server('store', purchase) // The message.
        await account('purchase', purchase)
        await server('commit', purchase)
      },
    }
  },
  stock: () => ({ commitBranch, purchase: deduct }),
  account: () => ({
    commitBranch,
    confirm: () => post(ports.external, 'capture'),
    async purchase(purchase) {
      await server('store', purchase) // The TCC branch.
      await post(ports.external, 'hold')
      await deduct(purchase)
    },
  }),
  // A saga is saved before each step.
  shipping: () => ({
    async deliver(purchase) {
      await insertBehindBarrier(purchase, 'shipment')
      await server('startSaga', purchase)
    },
    async book(purchase) {
      await server('store', purchase)
      await insertBehindBarrier(purchase, 'packed')
      await server('store', purchase)
      await post(ports.external, `book/${purchase}`)
    },
    async handOver(purchase) {
      await server('store', purchase)
      await insertBehindBarrier(purchase, 'sent')
    },
  }),
  mail: () => ({ deliver: () => {} }),
}

const handlers = handlersOf[name]()
const server = connectLink(ports.server, handlers)
await server('join', services.indexOf(name))
const port = await listen(createServer((socket) => openLink(socket, handlers)))
reportReady({ pid: process.pid, port })
