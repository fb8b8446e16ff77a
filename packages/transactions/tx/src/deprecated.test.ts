/** The names of release 6ed8e4b that have been renamed keep working. */
import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { test } from 'node:test'
import { createMemoryJournal } from '@settee/journal'
import { Admission } from '@settee/wire'
import { barrier } from './index.ts'
import { oversee, Passages, type Overseer } from '@settee/tx/resource'
import {
  createTxServer,
  type RepairOrder,
  type ResolveOrder,
  type RetryOrder,
} from '@settee/tx/server'

const options = () => ({ port: 0, journal: createMemoryJournal(), onFailed: assert.ifError })

test('the option gate is the admission control of the server', async (t) => {
  const gate = new Admission()
  const server = createTxServer({ ...options(), gate })
  await server.start()
  t.after(() => server.stop())
  assert.equal(gate.isOpen('tx'), true)
})

test('the schedule and its commit order have isHeldUp', async (t) => {
  const server = createTxServer(options())
  await server.start()
  t.after(() => server.stop())
  assert.equal(server.schedule.isHeldUp('host:1:7'), false)
  assert.equal(server.schedule.order.isHeldUp('host:1:7'), false)
})

test('the server accepts RepairOrder, RetryOrder and ResolveOrder', async (t) => {
  const server = createTxServer(options())
  await server.start()
  t.after(() => server.stop())
  const retry: RetryOrder = { xid: 'host:1:7', by: 'ada', note: 'ticket 7' }
  const resolve: ResolveOrder = { ...retry, branchId: '8' }
  const repair: RepairOrder = { ...resolve, choice: 'now' }
  const refused = { code: 'SETTEE_TX_REPAIR_REFUSED' }
  await assert.rejects(server.retryTransaction(retry), refused)
  await assert.rejects(server.resolveBranch(resolve), refused)
  await assert.rejects(server.repairBranch(repair), refused)
})

test('an Overseer under oversee wraps barrier calls, and Passages refuses a second one', async () => {
  const passages: Passages = new Passages()
  const overseer: Overseer = (source, _, pass) => passages.pass('the step', source, () => pass())
  const key = { idempotencyKey: 'key', [oversee]: overseer }
  const runOnce = barrier(new DatabaseSync(':memory:'))
  assert.equal(await runOnce(key, () => {}), true)
  await assert.rejects(
    runOnce(key, () => {}),
    { code: 'SETTEE_TX_BAD_OPTION' },
  )
})
