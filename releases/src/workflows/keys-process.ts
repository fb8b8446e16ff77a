/**
 * A worker whose work always fails, and prints `KIND LABEL KEY` in each attempt. It runs in any
 * release from 0.3.0 on. Arguments: the URL of the control plane, and the label of work to start.
 */
import {
  consume,
  createApp,
  defineSaga,
  defineWorkflow,
  jobs,
  orchestrate,
  producer,
  sagas,
  schedule,
  topic,
  workflows,
} from 'settee'

const [url, newLabel] = process.argv.slice(2)
const retries = { maxAttempts: 100, backoff: { minMs: 3000, maxMs: 3000 } }

function fail(kind: string, label: unknown, work: { readonly idempotencyKey: string }): never {
  console.log(kind, label, work.idempotencyKey)
  throw new Error('the bank is away')
}

const paid = topic<string>('invoice%2Epaid')
const saga = defineSaga<string>('pay').step('扣款', {
  ...retries,
  kind: 'pivot',
  run: ({ input }, step) => fail('saga', input, step),
})
const workflow = defineWorkflow('pay', (flow, label: string) =>
  flow.step('扣款', (step) => fail('workflow', label, step), retries),
)
const app = await createApp({ name: 'shop' })
  .use([orchestrate(saga), orchestrate(workflow)])
  .use(schedule('pay', retries, (run) => fail('job', run.payload, run)))
  .use(consume(paid, (label, message) => fail('message', label, message), retries))
  .start({ argv: [`--url=${url}`, '--log.level=off'] })
if (newLabel !== undefined) {
  const [ctx, id] = [app.context, newLabel]
  await sagas(ctx).start(saga, id, { id })
  await workflows(ctx).start(workflow, id, { id })
  await jobs(ctx).enqueue('pay', id, { id: `订单-${id}` })
  await producer(ctx).send(paid, id, { id })
}
process.once('SIGTERM', () => void app.stop().then(() => process.exit(0)))
