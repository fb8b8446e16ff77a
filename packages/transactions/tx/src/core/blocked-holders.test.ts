import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LockFixture } from '../../test/support/core/lock-waits.ts'

/** Holders 1 to 3 each have the row of their number, and a local transaction waits for each. */
function createQueues() {
  const fixture = new LockFixture()
  const holders = {}
  for (const key of ['1', '2', '3']) {
    holders[key] = fixture.scenario.begin('holder')
    fixture.ask(`holder ${key}`, holders[key], key)
    fixture.ask(key, fixture.scenario.begin('waiter'), key, { holdsRowLocks: true })
  }
  return {
    fixture,
    block: (holder, key) => {
      const rows = { resourceId: 'db', database: '', table: 't', keys: [key] }
      fixture.registrar.giveWay(holders[holder], ['db'], rows)
    },
    listRefused: () => Object.keys(holders).filter((key) => fixture.answer(key) !== 'waits'),
  }
}

test('a waiter gives way to its own holder', () => {
  const { block, listRefused } = createQueues()
  block('1', '1')
  assert.deepEqual(listRefused(), ['1'])
})

test('a waiter gives way to another holder only in a cycle', () => {
  const { block, listRefused } = createQueues()
  block('1', '2')
  block('2', '3')
  block('1', '2')
  assert.deepEqual(listRefused(), [])
  block('3', '1')
  assert.deepEqual(listRefused(), ['1'])
})

test('a report that is not repeated expires', () => {
  const { fixture, block, listRefused } = createQueues()
  block('1', '2')
  fixture.scenario.now += 200
  block('2', '1')
  assert.deepEqual(listRefused(), [])
  block('1', '2')
  assert.deepEqual(listRefused(), ['2'])
})
