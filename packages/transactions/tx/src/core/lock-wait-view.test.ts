import assert from 'node:assert/strict'
import { it } from 'node:test'
import { describeLockWaits } from './lock-wait-view.ts'
import { LockFixture } from '../../test/support/core/lock-waits.ts'

it('the view shows each waiter with its row, its start time, and the holder if there is one', () => {
  const fixture = new LockFixture({ maxOvertakes: 0 })
  const { scenario, registrar } = fixture
  const [holder, first, second] = ['holder', 'first', 'second'].map((name) => scenario.begin(name))
  const lockedAt = scenario.now
  fixture.ask('holder', holder!, '1')
  scenario.now += 10
  const waitsSince = scenario.now
  fixture.ask('first', first!, '1,2')
  fixture.ask('second', second!, '2', { waitMs: 500 })
  const waits = (limit: number) => describeLockWaits(scenario.state, registrar.queue, limit)
  const row = { resourceId: 'db', table: 't' }
  const waiter = { application: 'shop', since: waitsSince }
  assert.deepEqual(waits(2), [
    {
      ...row,
      key: '1',
      ...waiter,
      xid: first,
      name: 'first',
      deadline: waitsSince + 1000,
      holder: {
        xid: holder,
        name: 'holder',
        application: 'shop',
        service: 'stock',
        statement: '',
        since: lockedAt,
      },
    },
    {
      ...row,
      key: '2',
      ...waiter,
      xid: second,
      name: 'second',
      deadline: waitsSince + 500,
      holder: null,
    },
  ])
  assert.equal(waits(1).length, 1)
})

it('a waiter whose transaction ends while it tries is shown without a name', () => {
  const fixture = new LockFixture()
  const { scenario, registrar } = fixture
  const [holder, waiter, quicker] = ['holder', 'waiter', 'quicker'].map((name) =>
    scenario.begin(name),
  )
  fixture.ask('holder', holder!, '1')
  fixture.ask('waiter', waiter!, '1')
  fixture.take(scenario.commit(holder!))
  assert.deepEqual(describeLockWaits(scenario.state, registrar.queue, 1), [])
  scenario.register(quicker!, { lockKeys: 't:1' })
  fixture.take(scenario.rollback(waiter!))
  const [wait] = describeLockWaits(scenario.state, registrar.queue, 1)
  assert.deepEqual(
    [wait?.xid, wait?.name, wait?.application, wait?.holder?.xid],
    [waiter, '', '', quicker],
  )
})
