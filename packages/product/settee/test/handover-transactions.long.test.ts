/** A global transaction with an AT branch and a message, which is open while the instances change. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import type { Instance } from './support/overlapping-instances.ts'
import { createSite } from './support/shared-site.ts'

async function openDebits(t: TestContext, instances: string, variables = {}) {
  const { url, deployment, query } = await createSite(t, instances)
  const first = await deployment.launch({ ACCOUNTS: url, HOLDS: 'yes', ...variables }).started()
  const answers = Promise.all(['accepted', 'declined'].map((id) => first.call('debit', id)))
  await deployment.expect('began debit accepted', 'began debit declined')
  const second = deployment.launch({ ACCOUNTS: url })
  const check = async (working: Instance, isCommitted: boolean): Promise<void> => {
    await deployment.until(async () => (await query('SELECT id FROM undo_log')).length === 0)
    const cents = await query('SELECT cents FROM account ORDER BY id')
    assert.deepEqual(cents, [isCommitted ? 90 : 100, 100])
    assert.equal(await working.call('debit', 'declined'), 'declined', 'the lock is free')
    await deployment.checkWorks(working, 'later')
    assert.deepEqual(
      deployment.lines.filter((line) => line.startsWith('did message debited')),
      isCommitted ? ['did message debited-accepted'] : [],
    )
  }
  return { first, second, answers, check }
}

test('takeover: one that ends during the handover keeps its outcome', async (t) => {
  const { first, second, answers, check } = await openDebits(t, 'takeover')
  await first.process.waitFor(/hands over/, 'stderr')
  await first.call('release')
  assert.deepEqual(await answers, ['ok', 'declined'])
  await check(await second.started(), true)
})

test('takeover: one that outlasts the handover is rolled back at once', async (t) => {
  const { first, second, answers, check } = await openDebits(t, 'takeover', {
    TIMEOUT_MS: '3600000',
  })
  await check(await second.started(), false)
  await first.call('release')
  assert.deepEqual(await answers, ['retry SETTEE_TX_ROLLED_BACK', 'declined'])
  assert.doesNotMatch(first.process.stderr, /ROLLBACK_FAILED/)
})

test('takeover: that of a killed instance is rolled back at its timeout', async (t) => {
  const { first, second, check } = await openDebits(t, 'takeover', { TIMEOUT_MS: '15000' })
  await first.process.kill('SIGKILL')
  await check(await second.started(), false)
})

test('replicas: one continues when a blocked event loop has cost the lease', async (t) => {
  const { first, second, answers, check } = await openDebits(t, 'replicas')
  await second.started()
  await first.call('block', '8000')
  await first.call('release')
  assert.deepEqual(await answers, ['ok', 'declined'])
  await check(second, true)
})
