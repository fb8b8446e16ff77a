import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Tally } from '../core/tally.ts'
import { capacityOf, checkShare, shareIncidents, type SharedLimit } from './shares.ts'

const limitAt = (total: number): SharedLimit => ({
  limit: 1000,
  total,
  unit: 'topics',
  setting: '--mq.max-topics',
  describeOwner: (owner) => `application "${owner}"`,
  describeRemedy: () => 'remove some',
})

test('owners who fill a limit leave capacity for the next, and the total is bounded', () => {
  const tally = new Tally<number>()
  for (let owner = 0; owner < 100; owner++) {
    const capacity = capacityOf(limitAt(tally.total), 0)
    while (capacityOf(limitAt(tally.total), tally.of(owner)) > 0) tally.add(owner, 1)
    assert.equal(tally.of(owner), capacity, 'one by one, an owner gets as much as at once')
  }
  assert.deepEqual([tally.of(0), tally.of(1), tally.of(2), tally.of(10)], [1000, 334, 222, 9])
  assert.equal(tally.total, 2000)
  assert.equal(capacityOf({ limit: 0, total: 0 }, 0), 0)
  assert.equal(capacityOf({ limit: 1000, reserve: 30, total: 1000 }, 0), 10)
})

test('a refusal names the limit, the owner and the remedy', () => {
  checkShare(limitAt(999), 'tests', () => assert.fail('counted below the limit'))
  checkShare(limitAt(1000), 'shop', () => 100)
  assert.throws(() => checkShare(limitAt(1000), 'tests', () => 900), {
    code: 'SETTEE_MQ_FULL',
    message: /1000 topics \(--mq.max-topics\), and application "tests" has 900; remove some/,
  })
})

test('an incident names the largest owner before it is refused', () => {
  const seen = [799, 800, 1000].map((total) =>
    shareIncidents(limitAt(total), () => Object.entries({ shop: 9, tests: total - 9 }), 0).map(
      ({ kind, values }) => `${kind} ${values.owner}`,
    ),
  )
  assert.deepEqual(seen, [[], ['limitNear tests'], ['limitReached tests']])
})
