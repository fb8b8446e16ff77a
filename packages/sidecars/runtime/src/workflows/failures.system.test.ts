import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { startEnvironment } from '../../test/support/runtime.ts'
import { connectWorker, done, failed, task, workflowClient } from '../../test/support/workflows.ts'

test('failures of Dapr workflows', async (t) => {
  const { startRuntime, url } = await startEnvironment(t)
  const orders = await startRuntime('orders')
  const { start, reach } = workflowClient(orders)
  const admin = (path: string, body?: object) =>
    fetch(`${url}/api/v1/${path}`, {
      headers: { connection: 'close', 'content-type': 'application/json' },
      ...(body && { method: 'POST', body: JSON.stringify({ by: 'ada', ...body }) }),
    })
  const base = 'workflow/workflows/dapr:orders'
  const expectText = (path: string, pattern: RegExp) =>
    until(async () => pattern.test(await (await admin(path)).text()), { what: String(pattern) })
  let worker = await connectWorker(orders.grpc)
  async function deploy(): Promise<void> {
    await worker.disconnect()
    worker = await connectWorker(orders.grpc)
  }

  await t.test(
    'code that does not fit, and a missing activity, wait for a deployment',
    async () => {
      await start('mistaken')
      await (await worker.turn('mistaken')).answer([task(1, 'pay')])
      await (await worker.activity('mistaken')).fail('ActivityNotRegisteredError')
      await expectText(`${base}/mistaken`, /"troubled".*has not registered/)
      await deploy()
      await (await worker.activity('mistaken')).answer('1')
      await (await worker.turn('mistaken')).answer([failed('NonDeterminismError')])
      await reach('mistaken', 'STALLED')
      await deploy()
      const { news, answer } = await worker.turn('mistaken')
      assert.deepEqual(
        news.map((one) => one.taskCompleted?.result),
        ['1'],
      )
      await answer([done()])
      await reach('mistaken', 'COMPLETED')
    },
  )

  await t.test('an event of the last turn that reaches nobody is reported', async () => {
    await start('sender')
    const event = { instance: { id: 'nobody' }, name: 'paid' }
    await (await worker.turn('sender')).answer([{ id: 1, event }, done()])
    await reach('sender', 'COMPLETED')
    await expectText(`${base}/sender`, /"isReported":true/)
  })

  await t.test(
    'a failure is reported with its stack, and a retry repeats only its activity',
    async () => {
      await start('outage')
      await (await worker.turn('outage')).answer([{ id: 1, child: { id: 'hold', name: 'hold' } }])
      await (await worker.turn('hold')).answer([done()])
      await (await worker.turn('outage')).answer([task(2, 'pay')])
      await (await worker.activity('outage')).fail('BankDown')
      await (await worker.turn('outage')).answer([failed('TaskFailedError')])
      await reach('outage', 'FAILED')
      const shown = await (await admin(`${base}/outage`)).text()
      for (const part of [/"isReported":true/, /app\.py:7/]) assert.match(shown, part)
      const response = await admin(`${base}/outage/retry`, {})
      assert.equal(response.status, 200, await response.text())
      await (await worker.activity('outage')).answer('1')
      const { past, news, answer } = await worker.turn('outage')
      assert.ok(past.some((one) => one.childCompleted) && !past.some((one) => one.taskFailed))
      assert.deepEqual(
        news.map((one) => one.taskCompleted?.id),
        [2],
      )
      await answer([done()])
      await reach('outage', 'COMPLETED')
      assert.doesNotMatch(await (await admin(`${base}/outage`)).text(), /"isReported":true/)
    },
  )

  await t.test('only the parent reports a failed child, and neither is retried', async () => {
    await start('parent')
    await (await worker.turn('parent')).answer([{ id: 1, child: { id: 'child', name: 'ship' } }])
    for (const id of ['child', 'parent']) {
      await (await worker.turn(id)).answer([failed('Error')])
      await reach(id, 'FAILED')
      const { isReported = false } = await (await admin(`${base}/${id}`)).json()
      assert.equal(isReported, id === 'parent')
      assert.equal((await admin(`${base}/${id}/retry`, {})).status, 409)
    }
  })
})
