import assert from 'node:assert/strict'
import { once } from 'node:events'
import { it } from 'node:test'
import { until } from '@settee/test-support/until'
import { createApp, defineWorkflow, orchestrate, workflows } from './index.ts'
import { testApp } from './testing.ts'

it('a deadline aborts a step and a child, and its compensation continues after a deployment', async () => {
  const log: string[] = []
  let isHotelUp = false
  const car = defineWorkflow('car', async (flow) => {
    await flow.step('rent', () => log.push('began'), { compensate: () => log.push('car undone') })
    await flow.sleep(86_400_000)
  })
  async function fly({ signal }) {
    log.push('began')
    await once(signal, 'abort')
    log.push(`aborted by ${signal.reason.details.scope}`)
    throw signal.reason
  }
  function cancelRoom() {
    log.push(isHotelUp ? 'room undone' : 'hotel down')
    if (!isHotelUp) throw new Error('the hotel is down')
  }
  const trip = defineWorkflow('trip', (flow) =>
    flow
      .within({ timeoutMs: 10_000 }, async () => {
        await flow.step('room', () => {}, { compensate: cancelRoom })
        await Promise.all([flow.child(car, 1), flow.step('fly', fly, { compensate: () => {} })])
      })
      .catch((error) => error.code),
  )
  await using test = await testApp(createApp({ name: 'client' }), { nondeterminism: 'fail' })
  const deploy = () =>
    test.add(createApp({ name: 'trips' }).use(orchestrate(trip)).use(orchestrate(car)), [
      '--log.level=error',
    ])
  const { start, status } = workflows(test.app.context)
  const first = await deploy()
  const { id } = await start(trip)
  await until(() => log.length === 2)
  await test.advance(11_000)
  await until(() => log.includes('hotel down'))
  assert.deepEqual(log.slice(2, 4).toSorted(), ['aborted by within()#1', 'car undone'])
  await first.stop()
  isHotelUp = true
  await deploy()
  await test.jump(60_000)
  assert.deepEqual(await status(trip, id), {
    status: 'succeeded',
    result: 'SETTEE_WORKFLOW_TIMEOUT',
  })
  assert.deepEqual(
    log.slice(4).filter((line) => line !== 'hotel down'),
    ['room undone'],
  )
})
