/**
 * Writes the fixture of the runtime with the code of the checkout that holds this file. A Dapr
 * workflow waits for an event after an activity. One event of the outbox is not yet delivered, and
 * another is only in its intent.
 *
 *     node write-process.ts FOLDER
 */
import assert from 'node:assert/strict'
import {
  connectWorker,
  task,
  workflowClient,
} from '../../../packages/sidecars/runtime/test/support/workflows.ts'
import { waitForResponses } from '../data/responses.ts'
import { createApi, createOperatorApi, eventually } from '../processes.ts'
import { runWriter } from '../run-writer.ts'
import { components, startControlPlane } from './environment.ts'
import { assertRetryIsStored, leaveRetriedWorkflow } from './retried-workflow.ts'

const folder = process.argv[2]!

await runWriter(folder, async () => {
  const stack = new AsyncDisposableStack()
  // `saved` and the topic of the intents leave no room for `booked`, so publishing to it fails.
  const { startRuntime, app, url } = await startControlPlane(stack, folder, '--mq.max-topics=2')
  const first = await startRuntime('orders', { app, components })
  const worker = await connectWorker(first.grpc)
  await workflowClient(first).start('order-1', '{"item":"茶"}')
  await (await worker.turn('order-1')).answer([task(1, 'pay', '9007199254740993')])
  await (await worker.activity('order-1')).answer('"paid"')
  await (await worker.turn('order-1')).answer([], { customStatus: '"waiting"' })
  await eventually(async () => {
    const { get } = await workflowClient(first).read('order-1')
    assert.equal(get('custom_status'), '"waiting"')
  })
  await eventually(() => createApi(url)('GET /job/jobs/orders:cron:nightly'))
  await leaveRetriedWorkflow(createOperatorApi(url), workflowClient(first), worker)
  await worker.disconnect()
  await first.running.stop()

  // A runtime that is not open yet delivers nothing.
  const { request } = await startRuntime('orders', { app, components }, { opens: false })
  const operations = [{ operation: 'upsert', request: { key: 'cart', value: { item: '茶' } } }]
  assert.equal((await request('POST', '/v1.0/state/db/transaction', { operations })).status, 204)
  await waitForResponses(createApi(url), { '/mq/topics/saved': /"group":"orders","lag":1/ })

  const entry = [{ operation: 'upsert', request: { key: 'entry', value: { cents: 500 } } }]
  const booking = await request('POST', '/v1.0/state/ledger/transaction', { operations: entry })
  assert.equal(booking.status, 204)
  await assert.rejects(createApi(url)('GET /mq/topics/booked'), /answered 404/)
  assertRetryIsStored(folder)
  return { hasRetriedWorkflow: true }
})
