/**
 * A worker whose steps stop at the point that their id names, until it gets a message. Arguments:
 * the control plane's URL, and the addresses of two relays to the coordinator.
 */
import { once } from 'node:events'
import { createTx } from '@settee/tx'
import { createApp, transactions } from '../../src/index.ts'
import { stepKinds } from './step-kinds.ts'

const [url = '', dropsCommits = '', dropsResponses = ''] = process.argv.slice(2)
process.on('disconnect', () => process.exit(1))
const relayed: Readonly<Record<string, ReturnType<typeof createTx>>> = {
  note: createTx({ applicationId: 'bank', address: dropsCommits }),
  decision: createTx({ applicationId: 'bank', address: dropsResponses }),
}

const continued = once(process, 'message')

async function hold(): Promise<void> {
  process.send!('held')
  await continued
}

async function pay(id: string): Promise<void> {
  const point = id.split('-')[1]!
  await (relayed[point] ?? transactions(ctx)).run(
    { name: id, timeoutMs: point === 'work' ? 600_000 : 60_000 },
    () => (point === 'work' ? hold() : { by: 'first', cents: 5n }),
  )
  await hold()
}

const modules = stepKinds.map(
  (kind) =>
    kind.define({
      run: ({ id }) => (id.endsWith('undone') ? undefined : pay(id)),
      compensate: ({ id }) => pay(id),
    }).module,
)
const { context: ctx } = await createApp({ name: 'bank' })
  .use(modules)
  .start({ argv: ['--url', url, '--log.level=error'] })
transactions(ctx)
process.send!('ready')
