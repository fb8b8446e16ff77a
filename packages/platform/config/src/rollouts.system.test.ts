import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import type { Change } from '@settee/boot'
import { configCatalog } from './message-catalog.ts'
import { TestCluster } from '../test/support/test-cluster.ts'

const sale = { values: { 'shop.sale': true }, holdMs: 3000 }

async function startInstances(t: TestContext, count: number) {
  const cluster = await new TestCluster(t).startPlane()
  const stocks = await Promise.all(Array.from({ length: count }, () => cluster.startStock()))
  const onSale = () => stocks.filter(({ settings }) => settings.sale).length
  const rollout = async () => (await cluster.call('show')).rollout!
  return { cluster, stocks, onSale, rollout }
}

test('a healthy rollout reaches all instances step by step, and blocks other changes meanwhile', async (t) => {
  const { cluster, stocks, onSale, rollout } = await startInstances(t, 4)
  assert.match((await cluster.call('rollout', { ...sale, dryRun: true })).outcome, /^no rollout/)
  assert.match(
    (await cluster.call('rollout', sale)).outcome,
    /has begun with 10 % of the instances/,
  )
  await assert.rejects(cluster.call('set', { values: { 'shop.hotLimit': 1 } }), /being rolled out/)
  const counts = new Set<number>()
  await cluster.until(() => {
    for (const { serve } of stocks) serve(10, 1)
    counts.add(onSale())
    return cluster.changes[0]!.by === 'health gate'
  })
  assert.ok([1, 2, 4].every((count) => counts.has(count)))
  assert.deepEqual([(await rollout()).state, (await cluster.call('show')).version], ['released', 1])
  const [released, _refused, begun] = await cluster.get<Change[]>('changes')
  assert.partialDeepStrictEqual(begun, { undo: null, isSuperseded: true })
  // A change of another application is no conflict.
  await cluster.call('set', { of: 'settee', values: { 'shop.sale': true } })
  assert.deepEqual((await cluster.get<Change[]>('changes'))[1]!.undo, released!.undo)
  await cluster.call('revert', released!.undo!.request)
  assert.equal(onSale(), 0)
})

test('an advance applies only to the step that the operator has seen', async (t) => {
  const { cluster, onSale, rollout } = await startInstances(t, 4)
  const { version, appliedCount } = await cluster.call('rollout', {
    ...sale,
    steps: '10, 50',
    manual: true,
  })
  assert.equal(appliedCount, 1)
  const ifMatch = { version, state: 'running', step: 0 }
  await cluster.call('advance', { ifMatch })
  await assert.rejects(cluster.call('advance', { ifMatch }), { code: 'SETTEE_HTTP_CHANGED' })
  await cluster.until(() => onSale() === 2)
  assert.equal((await rollout()).state, 'running')
  assert.partialDeepStrictEqual(await cluster.call('abort'), {
    state: 'aborted',
    isAcknowledged: false,
  })
})

const harms = [
  ['more errors than other instances', 3, [10, 5, 1], /errors rose from 0.0 % to 50.0 %/],
  ['higher latency than before', 1, [10, 0, 30], /latency rose from 1.0 ms to 30.0 ms/],
] as const

for (const [name, count, [calls, errors, eachMs], reason] of harms) {
  test(`a rollout is rolled back automatically: ${name}`, async (t) => {
    const { cluster, stocks, onSale } = await startInstances(t, count)
    for (const { serve } of stocks) serve(100)
    await cluster.call('rollout', sale)
    await cluster.until(() => {
      for (const { serve, settings } of stocks) {
        if (settings.sale) serve(calls, errors, eachMs)
        else serve(calls)
      }
      assert.ok(onSale() <= 1)
      return onSale() === 0 && cluster.changes.length === 2
    })
    assert.equal(cluster.changes[0]!.message, 'rolled back version 1 of "stock"')
    assert.match((await cluster.incidents())[0]!.message, reason)
    const { since } = (await cluster.call('show')).rollout!
    await cluster.pass(1000)
    assert.partialDeepStrictEqual(await cluster.call('abort'), {
      state: 'takenBack',
      isAcknowledged: true,
      since,
    })
    assert.match(cluster.changes[0]!.message, /^acknowledged the automatic rollback/)
    assert.deepEqual(await cluster.incidents(), [])
  })
}

test('a rollout is rolled back if an instance refuses the version', async (t) => {
  const { cluster, stocks, rollout } = await startInstances(t, 1)
  const { settings } = stocks[0]!
  settings.onChange(() => assert.ok(!settings.sale, 'no sale today'))
  await cluster.call('rollout', sale)
  await cluster.until(async () => (await rollout()).state === 'takenBack')
  assert.match((await rollout()).reason, /no sale today/)
})

test('an unresponsive member causes a rollback, and no other instance gets the version', async (t) => {
  const { cluster, stocks, rollout } = await startInstances(t, 2)
  await cluster.call('rollout', { ...sale, minCalls: 0, steps: '50,100' })
  const [nonMember, member] = stocks.toSorted((a, b) => +a.settings.sale - +b.settings.sale)
  // The instance stays connected, but its responses are invalid from now on.
  member!.serve(Number.NaN)
  await cluster.until(async () => (await rollout()).state !== 'running' || nonMember!.settings.sale)
  assert.equal(configCatalog.identify((await rollout()).reason)?.code, 'config.instanceLost')
  assert.equal(nonMember!.settings.sale, false)
})

test('a rollout by label survives a restart of the instance, and needs an operator if there is no traffic', async (t) => {
  const { cluster, onSale } = await startInstances(t, 1)
  const plan = { ...sale, withLabels: 'canary=yes', steps: '100' }
  await assert.rejects(cluster.call('rollout', plan), /none of the 1 instances/)
  const canary = await cluster.startStock(['--labels=canary=yes'])
  await cluster.call('rollout', plan)
  await canary.running.stop()
  assert.equal((await cluster.startStock(['--labels=canary=yes'])).settings.sale, true)
  await cluster.pass(20_000)
  await cluster.until(async () => (await cluster.incidents()).length)
  assert.match(
    (await cluster.incidents())[0]!.message,
    /only 0 of 20 required calls.*config advance stock/,
  )
  assert.equal(onSale(), 0)
  await cluster.call('advance')
  await cluster.until(() => onSale() === 1)
})

test('a share of users is the same in every instance, and only grows', async (t) => {
  const { cluster, stocks, onSale } = await startInstances(t, 2)
  const users = Array.from({ length: 1000 }, (_none, index) => `user-${index}`)
  const usersInRollout = (index: number) =>
    users.filter((user) => stocks[index]!.settings.for(user).sale)
  await cluster.call('rollout', { ...sale, shareOf: 'users', manual: true, minCalls: 0 })
  await cluster.pass(6000)
  const first = usersInRollout(0)
  assert.ok(first.length > 60 && first.length < 140)
  assert.deepEqual([usersInRollout(1), onSale()], [first, 0])
  await cluster.call('advance')
  await cluster.until(() => usersInRollout(0).length > 400)
  assert.ok(first.every((user) => stocks[0]!.settings.for(user).sale))
  await cluster.call('abort')
  await cluster.until(() => usersInRollout(0).length === 0)
})

test('a module that needs time to refuse a version fails the rollout, and no value changes', async (t) => {
  const cluster = await new TestCluster(t).startPlane()
  const refuseIf = async (isBad: unknown, message: string) => {
    await new Promise(setImmediate)
    assert.ok(!isBad, message)
  }
  const { settings } = await cluster.startStock([], {
    checkSettings: (values) => refuseIf(values['shop.motto'], 'no mottos'),
    applySettings: ({ values }) => refuseIf(values['shop.sale'], 'no sale today'),
  })
  settings.onChange(() => assert.fail('a refused value became visible'))
  await assert.rejects(cluster.call('set', { values: { 'shop.motto': 'a' } }), /no mottos/)
  await cluster.call('rollout', sale)
  await cluster.until(async () => (await cluster.call('show')).rollout!.state === 'takenBack')
  assert.match((await cluster.call('show')).rollout!.reason, /no sale today/)
})

test('a successor takes the place of its predecessor in a rollout', async (t) => {
  const cluster = await new TestCluster(t).startPlane()
  const start = (id: string, hasSuccessor: boolean) =>
    cluster.startStock([], { lineage: () => ({ id, hasSuccessor }) })
  const stocks = [await start('a', true), await start('b', true)]
  await cluster.call('rollout', { ...sale, minCalls: 0, steps: '50,100', manual: true })
  const index = stocks.findIndex(({ settings }) => settings.sale)
  await stocks[index]!.running.stop()
  await cluster.pass(3000)
  const successor = await start('ab'[index]!, false)
  assert.deepEqual([successor.settings.sale, stocks[1 - index]!.settings.sale], [true, false])
  await cluster.until(async () => /healthy/.test((await cluster.call('show')).rollout!.reason))
})

test('a draining predecessor does not keep a version that its successor refuses', async (t) => {
  const cluster = await new TestCluster(t).startPlane()
  await cluster.startStock([], { lineage: () => ({ id: 'a', hasSuccessor: true }) })
  const successor = await cluster.startStock([], {
    lineage: () => ({ id: 'a', hasSuccessor: false }),
  })
  successor.settings.onChange(() => assert.ok(!successor.settings.sale))
  await assert.rejects(cluster.call('set', { values: sale.values }), /was rolled back/)
})
