/** The subscription of the manual, through an outage, a bad deployment and an operator's retry. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { openWorkflows } from '../test/support/workflow-commands.ts'
import { createApp, defineWorkflow, orchestrate, refuse, workflows } from './index.ts'
import { testApp } from './testing.ts'

const hour = 3_600_000
const month = 720 * hour

function createSubscription() {
  const bank = { state: 'up', charges: new Set<string>(), refunds: [] as string[] }
  function charge(key: string, bug?: string) {
    if (bank.state === 'declining') throw refuse('declined')
    bank.charges.add(key)
    if (bank.state === 'down') throw new Error('the answer was lost')
    if (bug === 'step') throw new TypeError('a bug')
    return bug === 'result' ? new Response('ok') : 'ok'
  }
  const define = (bug?: string, periodMs = month) =>
    defineWorkflow(
      'renewal',
      async (flow, paid: number | undefined = 0): Promise<void> => {
        if (paid > 0) await flow.sleep(periodMs)
        if (paid === 6) return
        if (bug === 'function') throw new TypeError('a bug')
        await flow.step('charge', (step) => charge(step.idempotencyKey, bug), {
          compensate: (step) => bank.refunds.push(step.undoes!),
        })
        return flow.continueAsNew(paid + 1)
      },
      { stepDefaults: { retryForMs: Infinity } },
    )
  return { bank, define }
}

for (const bug of ['function', 'step', 'result'])
  it(`survives an outage of an hour, a bug in the ${bug} and its fix`, async () => {
    const { bank, define } = createSubscription()
    await using test = await testApp(createApp({ name: 'client' }), { nondeterminism: 'fail' })
    const deploy = (one?: string) =>
      test.add(createApp({ name: 'billing' }).use(orchestrate(define(one))), ['--log.level=error'])
    const { start, status } = workflows(test.app.context)
    async function expectAfter(ms: number, chargeCount: number, expected: RegExp) {
      await test.jump(ms)
      const now = await status(define(), 'ada')
      assert.deepEqual([bank.charges.size, bank.refunds], [chargeCount, []])
      assert.match(now.problem ?? now.status, expected)
    }
    const first = await deploy()
    await start(define(), 0, { id: 'ada' })
    await expectAfter(hour, 1, /^running/)
    bank.state = 'down'
    await expectAfter(month, 2, /answer was lost/)
    bank.state = 'up'
    await expectAfter(month + hour, 3, /^running/)
    await first.stop()
    const second = await deploy(bug)
    await expectAfter(month, bug === 'function' ? 3 : 4, /a bug|Response/)
    await second.stop()
    await deploy()
    await expectAfter(hour, 4, /^running/)
    await expectAfter(3 * month, 6, /^succeeded/)
  })

it('a retry after a declined month charges no earlier month again', async () => {
  const { bank, define } = createSubscription()
  await using test = await openWorkflows(orchestrate(define(undefined, 1000)))
  await test.workflow('start renewal ada')
  bank.state = 'declining'
  await test.advance(3000)
  assert.deepEqual(
    [(await test.show('renewal ada')).status, bank.charges.size > 0],
    ['failed', true],
  )
  bank.state = 'up'
  await test.workflow('retry renewal ada')
  await test.advance(10_000)
  assert.deepEqual(
    [(await test.show('renewal ada')).status, bank.charges.size, bank.refunds],
    ['succeeded', 6, []],
  )
})
