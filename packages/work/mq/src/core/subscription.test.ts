import assert from 'node:assert/strict'
import { it } from 'node:test'
import { checkPolicy, defaultPolicy, type Policy } from './subscription.ts'
import { StateFixture, appendEveryKind } from '../../test/support/core/state.ts'

it('a policy is accepted up to each limit, and rejected beyond it with the name of the field', () => {
  const address = (length: number) => 'http://a/'.padEnd(length, 'x')
  const cases: [Partial<Policy>, Partial<Policy>][] = [
    [{ tags: ['a b', 'a|b'] }, { tags: ['a||b'] }],
    [{ tags: ['a'.repeat(16_384)] }, { tags: ['a'.repeat(16_384), 'b'] }],
    [{ maxAttempts: 1 }, { maxAttempts: 0 }],
    [{ maxAttempts: 1e6 }, { maxAttempts: 1e6 + 1 }],
    [{ minBackoffMs: 1 }, { minBackoffMs: 1.5 }],
    [{ maxBackoffMs: 1000 }, { maxBackoffMs: 999 }],
    [{ target: 'rpc:shop.Mail:2.0/send' }, { target: 'rpc:shop.Mail' }],
    [{ target: 'https://a/b?c' }, { target: 'https://ann:secret@a/' }],
    [{ target: 'http://a:80' }, { target: 'http://a:port' }],
    [{ target: address(2000) }, { target: address(2001) }],
  ]
  for (const [good, bad] of cases) {
    checkPolicy({ ...defaultPolicy, ...good })
    const field = Object.keys(bad)[0]!.replace('tags', 'tag')
    assert.throws(() => checkPolicy({ ...defaultPolicy, ...bad }), { details: { field } })
  }
})

it('lookAhead skips other tags and removed messages', () => {
  const book = new StateFixture()
  const group = book.subscribe('billing')
  book.send('abcd', { tag: 'paid' })
  book.segment = 2
  book.send('e')
  book.send('f', { tag: 'paid' })
  const look = (firstSegment: number, maxCount: number) => {
    const { cursor, work } = group.lookAhead(book.topic.pageOf(3)!, firstSegment, maxCount)
    return [cursor, work.map(({ offset }) => offset)]
  }
  assert.deepEqual(look(1, 2), [5, [3, 4]])
  group.policy = { ...defaultPolicy, tags: ['paid'] }
  assert.deepEqual(
    [look(1, 9), look(2, 9)],
    [
      [6, [3, 5]],
      [6, [5]],
    ],
  )
  book.admit(group, 4, [3])
  assert.deepEqual([look(1, 9), group.lag], [[6, [5]], 3])
})

it('a receipt settles only its own lease, and can acknowledge late, twice, or a dead letter', () => {
  const book = appendEveryKind()
  const group = book.state.subscriptions.get(2)!
  const lost = { code: 'SETTEE_MQ_LEASE_LOST' }
  assert.equal(group.receiptOf(group.holderOf('2.5.6', false)!), '2.5.6')
  assert.equal(group.holderOf('2.3.4', false)!.phase, 'ready')
  book.lease(group, 3, 'expired')
  assert.deepEqual(
    [group.holderOf('2.3.7', true)!.phase, group.holderOf('2.0.1', true)],
    ['dead', undefined],
  )
  for (const receipt of ['2.3.7', '2.0.1'])
    assert.throws(() => group.holderOf(receipt, false), lost)
  for (const receipt of [
    '',
    '2.3.4',
    '3.5.6',
    '2.4.5',
    '2.6.0',
    '2.0.8',
    '2.7.1',
    '2.-1.1',
    '2..1',
    '2.5.6.1',
  ]) {
    assert.throws(() => group.holderOf(receipt, true), lost, receipt)
  }
})
