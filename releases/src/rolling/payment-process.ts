/**
 * Starts and runs payments with the packages of the checkout that holds this file. The table
 * `payments` gets a row for each acknowledged start. With `hold`, it first starts the held payments.
 *
 *     node payment-process.ts NAME CONTROL_PLANE_URLS POSTGRES_URL [hold]
 */
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'
import { createApp, orchestrate, workflows } from 'settee'
import { approved, definePayments, heldIdsOf, noted, scenarios, type Payment } from './payments.ts'

const [name, urls, connectionString, mode] = process.argv.slice(2) as [
  string,
  string,
  string,
  string?,
]
const pauseMs = 250

// The parent's message ends the load. The workflows go on until the process is stopped.
let isLoading = true
process.once('message', () => (isLoading = false))
process.once('disconnect', () => process.exit())

const pool = new pg.Pool({ connectionString, max: 4 })
const { payment, statement } = definePayments(pool, name)
const app = await createApp({ name: 'payments' })
  .use([orchestrate(payment), orchestrate(statement)])
  // A call that fails ends this process, and with it the test.
  .start({
    argv: [`--url=${urls}`, '--log.level=error', '--job.timeout=2m', '--job.drain-limit=1s'],
  })
process.once('SIGTERM', () => void app.stop().then(() => process.exit(0)))
const { start, signal } = workflows(app.context)

async function pay(id: string, input: Payment): Promise<void> {
  await start(payment, input, { id })
  await pool.query('INSERT INTO payments VALUES ($1, $2)', [id, input.scenario])
  if (input.scenario !== 'waiting') return
  await signal(payment, id, noted, id)
  if (!input.isHeld) await signal(payment, id, approved, 'ada')
}

for (const scenario of mode === 'hold' ? scenarios : [])
  await Promise.all(heldIdsOf(scenario).map((id) => pay(id, { scenario, isHeld: true })))

for (let round = 0; isLoading; round++) {
  for (const scenario of scenarios.filter((one) => one !== 'dormant')) {
    await pay(`${name}-${scenario}-${round}`, { scenario, isHeld: false })
    await sleep(pauseMs)
  }
}
process.send!('ended')
