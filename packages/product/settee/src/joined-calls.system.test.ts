/** Half of a failed call never commits, in each protocol, with a real control plane. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, describe, test } from 'node:test'
import { txError } from '@settee/tx/internal/resource'
import { client, createApp, defineContract, fromContext, method, serve } from './index.ts'
import { tcc, transactions, type Tx } from './index.ts'
import { testApp, type TestedApp } from './testing.ts'

/** What the handler does, in order. */
type Step = 'write' | 'fail' | 'hang' | 'conflict' | 'call and read' | 'call and write' | 'commit'

const vouchers = defineContract('shop.Vouchers', {
  redeem: method<Step[], string>(),
  repeatable: method<Step[], string>({ isIdempotent: true }),
})
const rolledBack = { code: 'SETTEE_TX_ROLLED_BACK' }
const ignore = (): void => {}

let tested: TestedApp
let orders: TestedApp['app']
let tx: Tx
let runCount = 0
let onHang = ignore

const provider = fromContext((ctx) => {
  const write = tcc(transactions(ctx), {
    name: 'debit',
    try: ignore,
    confirm: ignore,
    cancel: ignore,
  })
  const self = client(ctx, vouchers)
  async function redeem(steps: Step[], { signal }: { signal: AbortSignal }): Promise<string> {
    runCount++
    for (const step of steps) {
      if (step === 'write') await write({})
      if (step === 'commit')
        await transactions(ctx).run({ name: 'fee', propagation: 'REQUIRES_NEW' }, () => write({}))
      if (step === 'call and read') await self.redeem([])
      if (step === 'call and write') await self.redeem(['write'])
      if (step === 'fail') throw new Error('the voucher is not valid')
      if (step === 'conflict') throw txError('SETTEE_TX_LOCK_CONFLICT', 'the row is held')
      if (step !== 'hang') continue
      onHang()
      await Promise.race([once(signal, 'abort'), isReleased.promise])
    }
    return 'redeemed'
  }
  return { redeem, repeatable: redeem }
})
const isReleased = Promise.withResolvers<void>()

before(async () => {
  const app = createApp({ name: 'vouchers' }).use(serve(vouchers, provider))
  tested = await testApp(app, ['--log.level=off'])
  orders = await tested.add(createApp({ name: 'orders' }))
  tx = transactions(orders.context)
})
after(() => {
  isReleased.resolve()
  return tested.stop()
})

for (const scheme of ['bolt', 'dubbo', 'grpc', 'tri']) {
  describe(`a caught error over ${scheme}`, () => {
    let remote: ReturnType<typeof client<typeof vouchers>>
    before(() => {
      const { address } = tested.app.listeners.find(({ name }) => name === 'rpc')!
      remote = client(orders.context, vouchers, { addresses: [`${scheme}://${address}`] })
    })
    const order = (steps: Step[]) =>
      tx.run({ name: 'order' }, async () => {
        await remote.redeem(['write'])
        return remote.redeem(steps).catch(() => 'full price')
      })

    test('is harmless before any write, also after a call that has only read', async () => {
      assert.equal(await order(['fail']), 'full price')
      assert.equal(await order(['call and read', 'fail']), 'full price')
    })

    test('rolls back after a write of the provider, or of what it has called', async () => {
      const error = { ...rolledBack, message: /redeem failed after it had written/ }
      await assert.rejects(order(['write', 'fail']), error)
      await assert.rejects(order(['call and write', 'fail']), error)
    })

    test('rolls back a nested transaction only if its calls have written', async () => {
      const nested = (steps: Step[]) => () =>
        tx.run({ name: 'nested' }, () => remote.redeem(steps).then(assert.fail)).catch(ignore)
      await tx.run({ name: 'order' }, nested([]))
      await assert.rejects(tx.run({ name: 'order' }, nested(['write'])), rolledBack)
    })

    test('rolls back if the outcome is unknown', async () => {
      const cancellation = new AbortController()
      onHang = () => cancellation.abort()
      const call = () => remote.redeem(['hang'], { signal: cancellation.signal }).catch(ignore)
      await assert.rejects(tx.run({ name: 'order' }, call), { ...rolledBack, message: /unknown/ })
    })

    test('the transaction is not repeated after the provider has committed its own', async () => {
      for (const steps of [['commit'], ['commit', 'write']] as Step[][]) {
        runCount = 0
        const order = tx.run({ name: 'order', retryOnConflict: true, timeoutMs: 5000 }, () =>
          remote.redeem(steps).then(() => remote.redeem(['conflict'])),
        )
        await assert.rejects(order, { code: 'SETTEE_TX_LOCK_CONFLICT' })
        assert.equal(runCount, 2)
      }
    })

    test('is not retried after a write, but the transaction is after a conflict', async () => {
      const replace = (): never => assert.fail('the checkout has failed')
      let attempts = 0
      runCount = 0
      await tx.run({ name: 'order', retryOnConflict: true }, () =>
        remote.repeatable(++attempts === 1 ? ['write', 'conflict'] : ['write']).catch(replace),
      )
      assert.deepEqual([attempts, runCount], [2, 2])
    })
  })
}
