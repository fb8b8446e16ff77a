/** The provider's handlers, on SQLite. The tests with two sites are in `packages/product/server`. */
import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { test } from 'node:test'
import { openAccess, runWithContext, type Access, type Caller } from '@settee/kit'
import { actionKeyHeader } from '../types.ts'
import { actionFlagsHeader } from './action-headers.ts'
import { deriveKey, scopeKey } from './keys.ts'
import { pendingActionDdl } from './pending-table.ts'
import { gatewayTcc } from './provider.ts'

const action = { site: 'shop', service: 'bank.Account:1.0', method: 'charge' }
const linkKey = deriveKey('10.0.0.1:8091:7', 8, 'salt')
const key = scopeKey(action, linkKey)
const call = { attachments: { [actionKeyHeader]: key } }

function provide(access: Access = openAccess) {
  const database = new DatabaseSync(':memory:')
  database.exec(pendingActionDdl('sqlite'))
  const steps: [string, unknown][] = []
  const charge = gatewayTcc({ access }, database, {
    try(request: { cents: bigint; note?: unknown }) {
      if (request.cents < 0n) throw new Error('negative')
      steps.push(['try', structuredClone(request)])
      return { held: request.cents++ }
    },
    confirm: (request) => steps.push(['confirm', request]),
    cancel: (request) => steps.push(['cancel', request]),
  })
  const countPending = () => database.prepare('SELECT * FROM settee_pending_action').all().length
  return { charge, steps, database, countPending }
}

test('the formulas of the keys are fixed, and a key belongs to one site and action', () => {
  assert.equal(key, 'shop:90ca58231d4e0e1e:65b865cf9baa50f35df6956312411b7f')
  assert.equal(deriveKey('10.0.0.1:8091:7', 8n, 'salt'), linkKey)
  assert.equal(scopeKey({ ...action, service: 'bank.Account' }, linkKey), key)
  for (const other of [{ site: 'mall' }, { service: 'bank.Account:2.0' }, { method: 'pay' }]) {
    assert.notEqual(scopeKey({ ...action, ...other }, linkKey), key)
  }
})

for (const [phase, opposite] of [
  ['confirm', 'cancel'],
  ['cancel', 'confirm'],
] as const) {
  test(`a ${phase} receives the request as it has arrived, once, and excludes a ${opposite}`, async () => {
    const { charge, steps, countPending } = provide()
    const request = { cents: 2n ** 63n - 1n, note: ["it's 好", new Date(5), new Map([[1, null]])] }
    const result = { held: request.cents }
    assert.deepEqual(await charge.try({ ...request }, call), result)
    assert.deepEqual(await charge.try({ cents: 1n }, call), result)
    assert.equal(countPending(), 1)
    await charge[phase](key, call)
    await charge[phase](key, call)
    await assert.rejects(charge[opposite](key, call), { code: 'SETTEE_TX_BARRIER_REFUSED' })
    assert.deepEqual(steps, [
      ['try', request],
      [phase, request],
    ])
    assert.equal(countPending(), 0)
  })
}

test('the cancel of a failed try does nothing, and a later try or confirm is refused', async () => {
  const { charge, steps } = provide()
  await assert.rejects(charge.try({ cents: -1n }, call), /negative/)
  await charge.cancel(key, call)
  await assert.rejects(charge.try({ cents: 1n }, call), { code: 'SETTEE_TX_BARRIER_REFUSED' })
  await assert.rejects(charge.confirm(key, call), { code: 'SETTEE_TX_BARRIER_REFUSED' })
  assert.deepEqual(steps, [])
})

test('a cancel fails if its stored request is missing or has a newer format', async () => {
  const { charge, database } = provide()
  await charge.try({ cents: 1n }, call)
  database.exec("UPDATE settee_pending_action SET content = '#settee-v2'")
  await assert.rejects(charge.cancel(key, call), { code: 'SETTEE_FORMAT_NEWER' })
  database.exec('DELETE FROM settee_pending_action')
  await assert.rejects(charge.cancel(key, call), { code: 'SETTEE_GATEWAY_ACTION_FAILED' })
  database.exec('DROP TABLE settee_pending_action')
  await assert.rejects(charge.cancel(key, call), /CREATE TABLE IF NOT EXISTS settee_pending_action/)
})

test('a key must be well-formed, and come from a proxy for its site once the rules name one', async () => {
  const { charge, steps } = provide({ ...openAccess, hasProxies: true })
  const refused = { code: 'SETTEE_GATEWAY_ACTION_REFUSED' }
  const tryAs = (name: string, verifiedBy: Caller['verifiedBy'], text = key) =>
    runWithContext({ caller: { name, verifiedBy, credential: '' } }, () =>
      charge.try({ cents: 1n }, { attachments: { [actionKeyHeader]: text } }),
    )
  for (const text of ['', linkKey, `${key}'`]) {
    await assert.rejects(tryAs('order@shop', 'proxy', text), refused)
  }
  await assert.rejects(charge.cancel(key, call), refused)
  await assert.rejects(tryAs('order@shop', 'certificate'), refused)
  await assert.rejects(tryAs('order@mall', 'proxy'), refused)
  assert.deepEqual(steps, [])
  assert.deepEqual(await tryAs('order@shop', 'proxy'), { held: 1n })
})

test('a retry gets the first result, and another request under the same id is refused', async () => {
  const { charge, steps } = provide()
  const retry = { attachments: { ...call.attachments, [actionFlagsHeader]: 'repeat' } }
  const note = new Map([[new Date(5), undefined]])
  await charge.try({ cents: 1n, note }, call)
  assert.deepEqual(await charge.try({ cents: 1n, note }, retry), { held: 1n })
  await assert.rejects(charge.try({ cents: 2n, note }, retry), {
    code: 'SETTEE_GATEWAY_ACTION_REFUSED',
  })
  assert.equal(steps.length, 1)
})

test('a cancel under a guessed name reports the name of its try, and is no empty rollback', async () => {
  const { charge, countPending } = provide({ ...openAccess, hasProxies: true })
  const caller = (name: string) =>
    ({ caller: { name, verifiedBy: 'proxy', credential: '' } }) as const
  await runWithContext(caller('order@shop'), () => charge.try({ cents: 1n }, call))
  const cancel = (text: string, flags: string) =>
    runWithContext(caller('order@store'), () =>
      charge.cancel(text, { attachments: { [actionKeyHeader]: text, [actionFlagsHeader]: flags } }),
    )
  await assert.rejects(cancel(key.replace('shop', 'store'), 'search'), {
    code: 'SETTEE_GATEWAY_ACTION_MISPLACED',
    message: /"shop"/,
  })
  await cancel(key, 'search,renamed')
  assert.equal(countPending(), 0)
})
