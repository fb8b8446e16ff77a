/**
 * The load of the rolling upgrade, with the packages of the checkout that holds this file. It makes
 * transfers, sends messages and enqueues jobs, and handles the messages and jobs. The table
 * `outcomes` gets a row for each call, and `effects` one for each effect.
 *
 *     node application-process.ts NAME CONTROL_PLANE_URLS POSTGRES_URL
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { at } from '@settee/at/postgres'
import pg from 'pg'
import * as settee from 'settee'

const [name, urls, connectionString] = process.argv.slice(2) as [string, string, string]
const loopCount = 4
const pauseMs = 20

interface Work {
  readonly id: string
}

const transfers = settee.topic<Work>('transfers')
const receipt = settee.job<Work>('receipt')
const pool = new pg.Pool({ connectionString })
const once = settee.barrier(pool)
const insertEffect = 'INSERT INTO effects (kind, id) VALUES ($1, $2)'
const refusal = new Error('this transfer is rolled back on purpose')

const app = await settee
  .createApp({ name: 'bank' })
  .use(
    settee.consume(transfers, async ({ id }, message) => {
      await once(message, (db) => db.query(insertEffect, ['message', id]))
    }),
  )
  .use(
    settee.schedule(receipt, { maxAttempts: 100 }, async (run) => {
      await once(run, (db) => db.query(insertEffect, ['job', run.payload.id]))
    }),
  )
  .start({ argv: [`--url=${urls}`, '--log.level=error'] })
const tx = settee.transactions(app.context)
const database = at(tx, new pg.Pool({ connectionString }))
const { send } = settee.producer(app.context)
const { enqueue } = settee.jobs(app.context)

/** Each loop has its own pair of accounts, so that the loops do not wait for each other's locks. */
function transfer(id: string, loop: number, mustFail: boolean): Promise<void> {
  const move = 'UPDATE accounts SET balance = balance + $1 WHERE id = $2'
  return tx.run({ name: 'transfer', timeoutMs: 20_000 }, async () => {
    await database.query(move, [-1, 2 * loop])
    await send(transfers, { id })
    await enqueue(receipt, { id })
    await database.query(move, [1, 2 * loop + 1])
    await database.query(insertEffect, ['transfer', id])
    if (mustFail) throw refusal
  })
}

/** After any other error the outcome is unknown, and the audit accepts both. */
async function attempt(kind: string, id: string, work: Promise<unknown>): Promise<void> {
  const outcome = await work.then(
    () => 'done',
    (error: Error & { code?: string }) =>
      error === refusal ? 'refused' : (error.code ?? error.message),
  )
  await pool.query('INSERT INTO outcomes VALUES ($1, $2, $3)', [kind, id, outcome])
}

let isLoading = true
async function load(loop: number): Promise<void> {
  for (let round = 0; isLoading; round++) {
    const id = `${name}-${loop}-${round}`
    await attempt('transfer', `transfer-${id}`, transfer(`transfer-${id}`, loop, round % 5 === 4))
    await attempt('message', `message-${id}`, send(transfers, { id: `message-${id}` }))
    await attempt('job', `job-${id}`, enqueue(receipt, { id: `job-${id}` }))
    await sleep(pauseMs)
  }
}

// The parent's message ends the load. The handlers go on until the parent is gone.
process.once('message', () => (isLoading = false))
process.once('disconnect', () => process.exit())
await Promise.all(Array.from({ length: loopCount }, (_, loop) => load(loop)))
process.send!('ended')
