import assert from 'node:assert/strict'
import { test } from 'node:test'
import { callWithContext, createManualClock } from '@settee/kit'
import { txError } from '@settee/tx/internal/resource'
import { waitForGlobalLocks } from './branch.ts'
import { retryOnConflict } from './global-lock.ts'
import { MemoryCoordinator } from '../test/support/coordinator.ts'
import { branchEnvironmentOf } from './resource.ts'

const error = txError('SETTEE_TX_LOCK_CONFLICT', 'held')

/**
 * Each attempt hits a conflict. Attempts and lock checks take one second each; the limit is three.
 */
function createFixture(isRead: boolean) {
  const clock = createManualClock()
  const port = new MemoryCoordinator()
  const events: string[] = []
  const note = (event: string): void => {
    assert.ok(events.push(event) < 10, 'it does not give up')
    clock.advance(1000)
  }
  port.isLockable = async () => {
    note('look')
    return false
  }
  const environment = branchEnvironmentOf({ port, clock, lockWaitMs: 3000 }, 'db', 'sqlite')
  const run = (): Promise<unknown> =>
    retryOnConflict(environment, port.begin(), async () => {
      note('attempt')
      return { conflict: { error, lockKeys: 't:1', isRead } }
    })
  return { environment, events, port, run }
}

test('a change waits for its remaining time, and reports each placeholder branch as failed', async () => {
  const { port, run } = createFixture(false)
  await assert.rejects(run(), error)
  assert.deepEqual(
    port.registrations.map((one) => [one.lockWaitMs, one.holdsRowLocks]),
    [
      [2000, false],
      [1000, false],
    ],
  )
  assert.equal(port.reports.length, 2)
})

test('a locking read polls the global locks until it times out, and takes none', async () => {
  const { events, port, run } = createFixture(true)
  await assert.rejects(run(), error)
  assert.deepEqual(events, ['attempt', 'look', 'look'])
  assert.deepEqual(port.registrations, [])
})

test('the wait ends at the deadline of the caller', async () => {
  const { events, run } = createFixture(false)
  await assert.rejects(callWithContext({ deadlineMs: performance.now() + 1000 }, run), error)
  assert.deepEqual(events, ['attempt'])
})

test('a locking read that must not wait checks once, and not at all if it has no rows', async () => {
  const { environment, events } = createFixture(true)
  assert.equal(await waitForGlobalLocks(environment, 'x', [], 2000), undefined)
  const locked = [{ tableName: 't', rows: [{ fields: [], lockTexts: [['1']] }] }]
  assert.partialDeepStrictEqual(await waitForGlobalLocks(environment, 'x', locked, 0), {
    lockKeys: 't:1',
    isRead: true,
  })
  assert.deepEqual(events, ['look'])
})
