import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { statusOf } from '@settee/grpc'
import { message, text } from '@settee/protobuf/internal/schema'
import { schedulerOf } from '@settee/scheduler/internal/module'
import { until } from '@settee/test-support/until'
import { startEnvironment } from '../../test/support/runtime.ts'
import { connectWorker, done, task, timer, workflowClient } from '../../test/support/workflows.ts'
import { daprService, stringMap } from '../protocol/fields.ts'

const [id, component] = [[1, text] as const, [2, text] as const]
// prettier-ignore
const startRequest = message({ id, component, name: [3, text], options: [4, stringMap], input: [5, text] })
const eventRequest = message({ id, component, name: [3, text], input: [4, text] })
const getResponse = message({ id, name: [2, text], status: [5, text], values: [6, stringMap] })

test('managing Dapr workflows', async (t) => {
  const { startRuntime, controlPlane, url } = await startEnvironment(t)
  const orders = await startRuntime('orders')
  const { start, post, read, reach } = workflowClient(orders)
  const worker = await connectWorker(orders.grpc)
  const call = (method: string, bytes: Buffer) =>
    orders.grpc.unary(`${daprService}/${method}`, bytes)
  const startAt = (id: string, time: string) =>
    call(
      'StartWorkflowBeta1',
      startRequest.encode({ id, name: 'order', options: { 'dapr.workflow.start_time': time } }),
    )
  const admin = async (path: string, body?: object) => {
    const response = await fetch(`${url}/api/v1/workflow/workflows/dapr:orders/${path}`, {
      headers: { connection: 'close', 'content-type': 'application/json' },
      ...(body && { method: 'POST', body: JSON.stringify({ by: 'ada', ...body }) }),
    })
    return response.text()
  }

  for (const stage of ['Alpha1', 'Beta1'])
    await t.test(`the gRPC methods of ${stage}`, async () => {
      const target = { id: stage, component: 'dapr' }
      const act = (verb: string, fields = {}) =>
        call(`${verb}Workflow${stage}`, eventRequest.encode({ ...target, ...fields }))
      const get = async () => getResponse.decode(await act('Get'))
      const request = startRequest.encode({ ...target, name: 'order', input: '"茶"' })
      assert.equal(getResponse.decode(await call(`StartWorkflow${stage}`, request)).id, stage)
      await (await worker.turn(stage)).answer([])
      await act('Pause')
      await reach(stage, 'SUSPENDED')
      await act('RaiseEvent', { name: 'paid', input: '5' })
      const { name, status, values } = await get()
      assert.deepEqual([name, status], ['order', 'SUSPENDED'])
      assert.equal(values['dapr.workflow.input'], '"茶"')
      await act('Resume')
      const { news } = await worker.turn(stage)
      assert.deepEqual(news[0]!.eventRaised, { name: 'paid', input: '5' })
      await act('Terminate')
      await reach(stage, 'TERMINATED')
      await act('Purge')
      assert.equal((await get()).status, '')
      await assert.rejects(act('Terminate'), (error) => statusOf(error) === 'NOT_FOUND')
    })

  await t.test('a delayed start returns at once, keeps its events and can be ended', async () => {
    const at = Date.now() + 150
    await startAt('soon', new Date(at).toISOString())
    await startAt('late', '9999-01-01T00:00:00Z')
    await post('late/raiseEvent/early')
    await post('soon/raiseEvent/early')
    const turn = await worker.turn('soon')
    assert.ok(turn.at >= at)
    await turn.answer([])
    const { news } = turn.news.length > 1 ? turn : await worker.turn('soon')
    assert.equal(news.at(-1)!.eventRaised!.name, 'early')
    assert.equal((await read('late')).status, 'PENDING')
    await post('late/terminate')
    await reach('late', 'TERMINATED')
    assert.ok(!worker.items.some((item) => item.turn?.id === 'late'))
    await assert.rejects(startAt('never', 'tomorrow'), /must be a time/)
  })

  await t.test('no new workflow or child gets an id that a URL cannot carry', async () => {
    for (const id of ['.', '..']) {
      const response = await post(`order/start?instanceID=${id}`)
      assert.match(await response.text(), /ERR_INSTANCE_ID_INVALID.*cannot be part of a URL/)
      assert.equal(response.status, 400)
      const request = startRequest.encode({ id, name: 'order' })
      await assert.rejects(
        call('StartWorkflowBeta1', request),
        (error) => statusOf(error) === 'INVALID_ARGUMENT',
      )
    }
    await start('parent')
    await (await worker.turn('parent')).answer([{ id: 1, child: { id: '..', name: 'order' } }])
    const turn = await worker.turn('parent')
    assert.match(JSON.stringify(turn.news), /cannot be part of a URL/)
    await turn.answer([done()])
  })

  await t.test('a refused retry says what a Dapr workflow allows', async () => {
    await start('stuck')
    await (await worker.turn('stuck')).answer([task(1, 'pay')])
    const activity = await worker.activity('stuck')
    for (const body of [{}, { step: 'pay' }])
      assert.match(await admin('stuck/retry', body), /only an activity that has run for an hour/)
    await activity.answer('1')
    await (await worker.turn('stuck')).answer([done()])
    await reach('stuck', 'COMPLETED')
    assert.match(await admin('stuck/retry', {}), /only an activity that has run for an hour/)
  })

  const scheduler = schedulerOf(controlPlane.context)
  function limitMemory(t: TestContext, maxHistoryBytes: number): void {
    const earlier = scheduler.limits.maxHistoryBytes
    Object.assign(scheduler.limits, { maxHistoryBytes })
    t.after(() => void Object.assign(scheduler.limits, { maxHistoryBytes: earlier }))
  }

  await t.test('an attempt that has run an activity is stored in a full memory', async (t) => {
    await start('full')
    await (await worker.turn('full')).answer([task(1, 'pay')])
    const activity = await worker.activity('full')
    await activity.answer('"paid"')
    const turn = await worker.turn('full')
    await until(async () => /"status":"succeeded"/.test(await admin('full')))
    limitMemory(t, 1)
    await turn.answer([timer(2, turn.at + 3_600_000)])
    await until(async () => /"status":"resting"/.test(await admin('full')))
  })

  await t.test('a large result does not wait for the memory that its end frees', async (t) => {
    await start('large', '1'.repeat(1_000_000))
    const turn = await worker.turn('large')
    limitMemory(t, scheduler.state.histories!.sizeBytes)
    await turn.answer([done('1'.repeat(40_000))])
    await reach('large', 'COMPLETED')
  })
})
