/**
 * One instance of an application with an embedded control plane. It runs the actions that its parent
 * sends, and prints what its handlers do. With HOLDS, work called "held" waits for `release`.
 * With ACCOUNTS, it has an AT pool for that database.
 */
import { runUntilStopped } from '@settee/boot'
import pg from 'pg'
import { consume, createApp, defineModule, defineWorkflow, job, jobs } from '../../src/index.ts'
import { orchestrate, producer, schedule, topic, transactions } from '../../src/index.ts'
import { workflows, type AppContext } from '../../src/index.ts'

const print = (line: string): void => void process.stdout.write(`${line}\n`)
const released = Promise.withResolvers<void>()

async function work(kind: string, id: string, signal?: AbortSignal): Promise<void> {
  print(`began ${kind} ${id}`)
  if (id === 'held' && process.env['HOLDS']) {
    const aborted = new Promise((resolve) => signal?.addEventListener('abort', resolve))
    await Promise.race([released.promise, aborted])
    signal?.throwIfAborted()
  }
  print(`did ${kind} ${id}`)
}

const notes = topic<string>('notes')
const invoice = job<string>('invoice')
const order = defineWorkflow('order', async (flow, id: string) => {
  await flow.step('charge', ({ signal }) => work('charge', id, signal))
  await flow.step('ship', () => work('ship', id))
})

const accountsUrl = process.env['ACCOUNTS']
const atMode = accountsUrl === undefined ? undefined : await import('@settee/at/postgres')
let accounts: pg.Pool | undefined

function openAccounts(ctx: AppContext) {
  accounts = atMode?.at(transactions(ctx), new pg.Pool({ connectionString: accountsUrl }))
  accounts?.on('error', () => {})
  // A successor must be able to finish the branches of messages.
  producer(ctx)
  return {}
}

/** Takes 10 from the account `id`, and waits for `release` with HOLDS. It fails for the account "declined". */
function debit(ctx: AppContext, id: string): Promise<void> {
  const timeoutMs = Number(process.env['TIMEOUT_MS'] ?? 60_000)
  return transactions(ctx).run({ name: 'debit', timeoutMs }, async () => {
    await accounts!.query('UPDATE account SET cents = cents - 10 WHERE id = $1', [id])
    await producer(ctx).send(notes, `debited-${id}`)
    print(`began debit ${id}`)
    if (process.env['HOLDS']) await released.promise
    if (id === 'declined') throw Object.assign(new Error(), { code: id })
  })
}

const actions = {
  debit,
  block: async (_, ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(ms)),
  message: (ctx, id) => producer(ctx).send(notes, id),
  job: (ctx, id) => jobs(ctx).enqueue(invoice, id),
  workflow: (ctx, id) => workflows(ctx).start(order, id, { id }),
  result: (ctx, id) => workflows(ctx).result(order, id),
  transaction: (ctx, id) =>
    transactions(ctx).run({ name: 'pay' }, async () => {
      await producer(ctx).send(notes, `paid-${id}`)
      await work('transaction', id)
    }),
  release: async () => released.resolve(),
  ready: async (ctx) => {
    if (ctx.notReadyReasons().length > 0) throw Object.assign(new Error(), { code: 'not ready' })
  },
} satisfies Record<string, (ctx: AppContext, id: string) => Promise<unknown>>

export type Action = keyof typeof actions

const start = async (): Promise<void> => {
  if (process.env['FAILS']) throw new Error('this version is broken')
}
const app = createApp({ name: 'shop', embeddedSettings: { 'mq.store': 'database' } }).use([
  defineModule({ name: 'version', summary: '', create: () => ({ start }) }),
  defineModule({ name: 'accounts', summary: '', create: openAccounts }),
  consume(notes, (id, { signal }) => work('message', id, signal)),
  schedule(invoice, { maxAttempts: 3 }, ({ payload, signal }) => work('job', payload, signal)),
  schedule('tick', { cron: '* * * * * *', catchUp: 'all' }, (run) =>
    print(`tick ${Number(run.scheduledAt) / 1000}`),
  ),
  orchestrate(order),
])
await runUntilStopped(app, process.argv.slice(2), ({ context: ctx }) => {
  process.on('message', ([number, action, id]: [number, Action, string]) => {
    actions[action](ctx, id).then(
      () => process.send!([number, 'ok']),
      ({ code, retryable }) => process.send!([number, retryable ? `retry ${code}` : code]),
    )
  })
  print(`started ${ctx.controlPlane.urls[0]}`)
})
