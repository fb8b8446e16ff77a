/** Kills the process of either gateway at each step of a TCC action. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { ask } from '@settee/test-support/http-client'
import { freePort } from '@settee/databases/free-port'
import { TestSite, type FileFields } from '@settee/test-support/gateway'
import { currentContext } from '@settee/kit'
import { client } from '@settee/rpc'
import { startControlPlane } from '@settee/test-support/control-plane'
import { startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { transactions } from '@settee/tx'
import { createControlPlane } from '../../src/index.ts'
import {
  accountContract,
  exportAccount,
  importAccount,
  startApplication,
  startBank,
} from '../support/bank.ts'
import { silent } from '../support/sites.ts'
import { createApp } from '../../src/application.ts'

const launcher = join(import.meta.dirname, '../../../settee/bin/settee.js')

/** Starts a gateway, and returns a function that kills it and starts another one. */
function runGateway(stack: AsyncDisposableStack, site: TestSite, url: string, file: FileFields) {
  const argv = [launcher, 'gateway', 'run', site.writeFile(file)]
  const env = { ...process.env, XDG_STATE_HOME: site.dir }
  // A restarted process keeps the place of the first one in the order of the clean-up.
  const processes = stack.use(new AsyncDisposableStack())
  const start = () => startNode(processes, [...argv, '--url', url], { env, stdio: 'ignore' })
  let gateway = start()
  return async (): Promise<void> => {
    await gateway.kill()
    gateway = start()
  }
}

const expectedSteps = {
  'before the try': [],
  'after the try': ['try 5', 'cancel 5'],
  'before the commit': ['try 5', 'confirm 5'],
  'before the rollback': ['try 5', 'cancel 5'],
  'after the confirm': ['try 5', 'confirm 5'],
}

test('each action ends once and with its transaction, whenever a gateway is killed', async (t) => {
  await using stack = new AsyncDisposableStack()
  const [shop, bankSite] = [new TestSite(stack, 'shop'), new TestSite(stack, 'bank')]
  const [shopPlane, bankPlane] = [
    await startControlPlane(stack, createControlPlane(), { settings: silent }),
    await startControlPlane(stack, createControlPlane(), { settings: silent }),
  ]
  const bank = await startBank(stack, ['--url', bankPlane.url])
  const listen = await freePort()
  const bankFile = { listen, sites: { shop: shop.entry() }, exports: exportAccount() }
  const sites = { bank: bankSite.entry({ dial: `127.0.0.1:${listen}` }) }
  const restarts = {
    far: runGateway(stack, bankSite, bankPlane.url, bankFile),
    home: runGateway(stack, shop, shopPlane.url, { sites, imports: importAccount }),
  }
  const order = await startApplication(stack, createApp({ name: 'order' }), [
    '--url',
    shopPlane.url,
  ])
  const [tx, account] = [transactions(order.context), client(order.context, accountContract)]

  /** Returns the final state. Errors of the try are ignored, as by a careless caller. */
  async function purchase(name: string, afterTry?: () => Promise<void>): Promise<string> {
    let path = '/api/v1/tx/transactions/'
    const work = async (): Promise<void> => {
      path += encodeURIComponent(currentContext().xid!)
      await account.charge({ order: name, cents: 5 }).catch(() => {})
      await afterTry?.()
    }
    await tx.run({ name }, work).catch(() => {})
    const readState = async () => (await ask(shopPlane.url, path)).json<{ state: string }>().state
    const hasEnded = async () => /^(?:committed|rolledBack)$/.exec(await readState())?.[0]
    return until(hasEnded, { intervalMs: 100, timeoutMs: 120_000 })
  }

  for (const [victim, restart] of Object.entries(restarts)) {
    for (const [step, expected] of Object.entries(expectedSteps)) {
      const name = `${victim} ${step}`
      await t.test(name, async () => {
        const isReady = async () => {
          const probe = crypto.randomUUID()
          return (await purchase(probe)) === 'committed' && (await bank.stepsOf(probe)).length > 0
        }
        await until(isReady, { intervalMs: 100 })
        let killCount = 0
        const killAt = async (now: string) => {
          if (now === step && killCount++ === 0) await restart()
        }
        const hasCancelled = Promise.withResolvers<void>()
        let tried: Promise<unknown> | undefined
        bank.afterConfirm = () => killAt('after the confirm')
        bank.aroundTry = (runTry) =>
          (tried = (async () => {
            await killAt('before the try')
            if (step === 'before the try') await hasCancelled.promise
            return runTry().finally(() => killAt('after the try'))
          })())
        const state = await purchase(name, async () => {
          await killAt('before the commit')
          await killAt('before the rollback')
          if (step === 'before the rollback') throw new Error('out of stock')
        })
        hasCancelled.resolve()
        await tried!.catch(() => {})
        bank.aroundTry = bank.afterConfirm = undefined
        assert.ok(killCount > 0)
        assert.deepEqual(await bank.stepsOf(name), expected)
        assert.equal(state, expected.at(-1) === 'confirm 5' ? 'committed' : 'rolledBack')
      })
    }
  }
  assert.equal((await bank.pool.query('SELECT 1 FROM settee_pending_action')).rowCount, 0)
})
