/**
 * A program with an embedded control plane at LOCATION. With SEED, it starts a message, a job and a
 * saga that stay pending. SIGUSR2 makes it freeze inside a transaction.
 */
import { existsSync, writeSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { at } from '@settee/at/sqlite'
import { runUntilStopped } from '@settee/boot'
import { createApp, defineSaga, defineSettings, job, jobs } from '../../src/index.ts'
import { defineResource, orchestrate, producer, resourceOf, sagaEvent } from '../../src/index.ts'
import { sagas, settingsOf, topic, transactions, type AppContext } from '../../src/index.ts'

export const notes = topic<string>('notes')
export const invoice = job<string>('invoice')
export const approved = sagaEvent<string>('approved')
export const payout = defineSaga<string>('payout')
  .waitFor('approval', approved, { timeoutMs: 3_600_000 })
  .step('wire', { kind: 'retriable', run: ({ input, approval }) => `${input} by ${approval}` })

const settings = defineSettings('shop', { limit: { type: 'integer', default: 5, summary: '' } })

const database = defineResource({
  name: 'database',
  create(ctx) {
    const isNew = !existsSync('shop.sqlite')
    const file = new DatabaseSync('shop.sqlite', { timeout: 60_000 })
    if (isNew)
      file.exec(
        'CREATE TABLE stock (id INTEGER PRIMARY KEY, count INTEGER); INSERT INTO stock VALUES (1, 100)',
      )
    return at(transactions(ctx), file)
  },
})

async function seed(ctx: AppContext): Promise<void> {
  await producer(ctx).send(notes, 'sent')
  await jobs(ctx).enqueue(invoice, 'enqueued')
  await sagas(ctx).start(payout, 'paid', { id: 'p1' })
  process.stdout.write('seeded\n')
}

/** The process freezes, so that its own coordinator cannot roll the transaction back. */
async function freezeInTransaction(ctx: AppContext): Promise<void> {
  await transactions(ctx).run({ name: 'open', timeoutMs: 5000 }, async () => {
    await resourceOf(ctx, database).query('UPDATE stock SET count = 70 WHERE id = 1')
    writeSync(1, 'frozen\n')
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
  })
}

if (import.meta.main) {
  const app = createApp({ name: 'shop', embedded: process.env['LOCATION'] })
  app.use([settings, database, orchestrate(payout)])
  await runUntilStopped(app, [], ({ context: ctx }) => {
    process.on('SIGUSR2', () => void freezeInTransaction(ctx))
    process.stdout.write(
      `ready ${ctx.controlPlane.urls[0]} limit ${settingsOf(ctx, settings).limit}\n`,
    )
    if (process.env['SEED']) void seed(ctx)
  })
}
