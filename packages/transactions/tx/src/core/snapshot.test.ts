import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { GlobalStatus } from '../protocol/status.ts'
import { encodeSnapshot, restoreSnapshot } from './snapshot.ts'
import { CoordinatorState } from './state.ts'
import { Scenario } from '../../test/support/core/fixtures.ts'

describe('a snapshot', () => {
  it('replaces all that there was, the history too', () => {
    const options = { maxFinishedTransactions: 2, maxRememberedEnds: 2 }
    const [earlier, later] = [new Scenario(options), new Scenario(options)]
    for (const { state } of [earlier, later]) assert.equal(state.lastId, 0)
    for (let i = 0; i < 6; i++) earlier.commit(earlier.begin(`earlier ${i}`))
    earlier.register(earlier.begin('open'), { lockKeys: 't:1' })
    later.commit(later.begin('later'))
    restoreSnapshot(earlier.state, encodeSnapshot(later.state))
    assert.deepEqual(earlier.state, later.state)
    // Hidden differences show up when both states continue.
    const knownCount = later.commands.length
    for (let i = 0; i < 5; i++) later.commit(later.begin())
    later.begin('open')
    for (const command of later.commands.slice(knownCount)) earlier.apply(command)
    assert.deepEqual(encodeSnapshot(earlier.state), encodeSnapshot(later.state))
    assert.equal(earlier.state.countOf(GlobalStatus.Begin), 1)
  })

  it('holds more than a chunk of text', () => {
    const scenario = new Scenario({ maxApplicationDataLength: 2 ** 21 })
    const xids = ['a', 'é', 'c'].map((letter) => {
      const xid = scenario.begin()
      scenario.register(xid, { applicationData: letter.repeat(700_000) })
      return xid
    })
    const state = new CoordinatorState()
    restoreSnapshot(state, encodeSnapshot(scenario.state))
    assert.deepEqual([...state.transactions.keys()], xids)
    assert.deepEqual(state.transactions, scenario.state.transactions)
  })
})

describe('a snapshot that cannot be read', () => {
  for (const [name, text, why] of [
    ['is no JSON', 'x', /the state of the transaction coordinator is not valid JSON/],
    ['has another version', '{"version":6}', /version 6, and this release reads up to version 5/],
    ['is null', 'null', /has version undefined/],
    [
      'lacks transactions',
      '{"version":4,"endCount":0,"activeCount":1,"finishedCount":0}',
      /has fewer lines than its first line announces/,
    ],
  ] as const) {
    it(`because it ${name} is refused, and the state stays`, () => {
      const scenario = new Scenario()
      scenario.begin()
      const bytes = new TextEncoder().encode(text)
      assert.throws(() => restoreSnapshot(scenario.state, bytes), {
        code: 'SETTEE_TX_BAD_RECORD',
        message: why,
      })
      assert.equal(scenario.state.transactions.size, 1)
    })
  }
})
