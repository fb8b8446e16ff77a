/** Opens the fixture of the runtime with today's code, and ends its work. */
import assert from 'node:assert/strict'
import {
  connectWorker,
  done,
  workflowClient,
} from '../../../packages/sidecars/runtime/test/support/workflows.ts'
import { createApi, eventually } from '../processes.ts'
import { readRecord, snapshotFiles, unpackFixture } from '../releases.ts'
import { components, startControlPlane } from './environment.ts'
import { finishRetriedWorkflow } from './retried-workflow.ts'

export async function checkRuntime(release: string): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(unpackFixture(release, snapshotFiles.runtime)).path
  const { startRuntime, app, url, events } = await startControlPlane(stack, folder)
  const binding = await createApi(url)('GET /job/jobs/orders:cron:nightly')
  assert.partialDeepStrictEqual(binding, { when: '30 2 29 2 *', timeZone: 'Asia/Tokyo' })

  const runtime = await startRuntime('orders', { app, components })
  await eventually(() => assert.partialDeepStrictEqual(events, [{ data: { item: '茶' } }]))

  const marker = await eventually(async () => {
    const shown = JSON.stringify(await createApi(url)('GET /mq/topics/booked/messages'))
    assert.match(shown, /cents\W+500/)
    return /(settee-outbox-[\da-f-]{36})-0/.exec(shown)![1]!
  })
  await eventually(async () => {
    assert.equal((await runtime.request('GET', `/v1.0/state/ledger/${marker}`)).status, 204)
  })
  assert.partialDeepStrictEqual(await createApi(url)('GET /mq/topics/booked'), { messageTotal: 1 })

  const { post, read, reach } = workflowClient(runtime)
  assert.equal((await read('order-1')).get('custom_status'), '"waiting"')
  const worker = await connectWorker(runtime.grpc)
  assert.equal((await post('order-1/raiseEvent/shipped', 'true')).status, 202)
  const { past, answer } = await worker.turn('order-1')
  const history = JSON.stringify(past, (_, value: unknown) =>
    typeof value === 'bigint' ? String(value) : value,
  )
  assert.match(history, /茶.*"pay".*9007199254740993.*paid/)
  await answer([done('"done"')])
  assert.equal((await reach('order-1', 'COMPLETED')).get('output'), '"done"')
  // The fixture of 0.3.0 has none.
  if (readRecord<{ hasRetriedWorkflow?: true }>(folder).hasRetriedWorkflow)
    await finishRetriedWorkflow(workflowClient(runtime), worker)
  await worker.disconnect()
}
