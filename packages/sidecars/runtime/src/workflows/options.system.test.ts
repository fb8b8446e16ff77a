import assert from 'node:assert/strict'
import { test } from 'node:test'
import { statusOf } from '@settee/grpc'
import { startEnvironment } from '../../test/support/runtime.ts'
import { connectWorker, done, failed, task, workflowClient } from '../../test/support/workflows.ts'
import { defaultLimits } from '../config/model.ts'
import { historyEvent, propagatedHistory, turnResponse } from './messages.ts'

/** Returns the id of each workflow, with the results of its activities. */
function readResults(bytes: Uint8Array | undefined): string[] {
  return propagatedHistory.decode(Buffer.from(bytes!)).chunks.map(({ id, events }) => {
    const results = events.map((one) => historyEvent.decode(Buffer.from(one)).taskCompleted?.result)
    return `${id}:${results.join('')}`
  })
}

test('options of Dapr workflows', async (t) => {
  const { startRuntime } = await startEnvironment(t)
  const orders = await startRuntime('orders', {
    limits: { ...defaultLimits, maxConcurrentRequests: 3 },
    workflows: {
      turnLimits: [{ name: undefined, maxCount: 1 }],
      activityLimits: [
        { name: undefined, maxCount: 2 },
        { name: 'pay', maxCount: 1 },
      ],
      retentionMs: { FAILED: 0 },
    },
  })
  const { start, reach, read } = workflowClient(orders)
  const worker = await connectWorker(orders.grpc)

  await t.test('activities wait for their limits, and one name holds up no other', async () => {
    await start('many')
    await (
      await worker.turn('many')
    ).answer(['pay', 'pay', 'ship', 'ship'].map((name, id) => task(id, name)))
    const running = [await worker.activity('many'), await worker.activity('many')]
    for (const activity of running) {
      assert.deepEqual(worker.items, [])
      await activity.answer('1')
      await (await worker.turn('many')).answer([])
      if (running.length < 4) running.push(await worker.activity('many'))
    }
    assert.deepEqual(
      running.map(({ taskId }) => taskId),
      [0, 2, 3, 1],
    )
  })

  await t.test('waiting clients cannot crowd out the response of a worker', async () => {
    await start('awaited')
    const turn = await worker.turn('awaited')
    const request = turnResponse.encode({ id: 'awaited' })
    const waits = [1, 2, 3].map(() =>
      orders.grpc
        .unary('/TaskHubSidecarService/WaitForInstanceCompletion', request)
        .then(() => 'OK', statusOf),
    )
    assert.equal(await Promise.race(waits), 'RESOURCE_EXHAUSTED')
    await turn.answer([done()])
    assert.equal(await waits[0], 'OK')
  })

  await t.test('a child and an activity get the history that is propagated to them', async () => {
    const bank = await connectWorker((await startRuntime('bank')).grpc)
    await start('root')
    await (await worker.turn('root')).answer([task(1, 'check')])
    const check = await worker.activity('root')
    assert.equal(check.propagated, undefined)
    await check.answer('7')
    await (
      await worker.turn('root')
    ).answer([{ id: 2, child: { id: 'leaf', name: 'ship', version: 'v2', propagation: 1 } }])
    const leaf = await worker.turn('leaf')
    assert.deepEqual(readResults(leaf.propagated), ['root:7'])
    assert.equal(leaf.news[0]!.executionStarted!.version, 'v2')
    await leaf.answer([
      { id: 1, task: { name: 'log', propagation: 1 } },
      { id: 2, task: { name: 'log', propagation: 2 }, router: { target: 'bank' } },
    ])
    assert.deepEqual(readResults((await worker.activity('leaf')).propagated), ['leaf:'])
    assert.deepEqual(readResults((await bank.activity('leaf')).propagated), ['root:7', 'leaf:'])
    await bank.disconnect()
  })

  await t.test(
    'the retention policy purges by status, and spares a later run of the id',
    async () => {
      for (const [id, action] of [
        ['reused', failed('E')],
        ['reused', done()],
        ['old', failed('E')],
      ] as const) {
        await start(id)
        await (await worker.turn(id)).answer([action])
        await reach(id, action.completion!.status!)
      }
      await reach('old', 'ABSENT')
      assert.equal((await read('reused')).status, 'COMPLETED')
    },
  )
  await worker.disconnect()
})
