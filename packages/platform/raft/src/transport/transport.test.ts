/** One list of tests for the TCP transport and the memory network. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { SetteeError } from '@settee/kit'
import { raftError } from '../errors.ts'
import {
  append,
  commit,
  createFixture,
  type Fixture,
  type TestNode,
} from '../../test/support/transports.ts'

const bytes = Buffer.from('request')
const codesOf = (node: TestNode): string[] => node.refusals.map(({ code }) => code)

function call(
  from: TestNode,
  to: TestNode,
  request = bytes,
  timeoutMs = 60_000,
): (Uint8Array | SetteeError)[] {
  const results: (Uint8Array | SetteeError)[] = []
  from.transport.request(to.greeting.id, request, timeoutMs, (result) => results.push(result))
  return results
}

async function failureOf(
  net: Fixture,
  results: (Uint8Array | SetteeError)[],
): Promise<SetteeError> {
  return (await net.until(() => results[0])) as SetteeError
}

for (const kind of ['tcp', 'memory'] as const) {
  describe(kind, () => {
    for (const dialling of ['a', 'b', 'both']) {
      test(`messages arrive in order on one connection when ${dialling} dial`, async (t) => {
        const net = createFixture(t, kind)
        const [a, b] = [await net.start('a#1'), await net.start('b#1')]
        if (dialling !== 'b') a.dial(b)
        if (dialling !== 'a') b.dial(a)
        await net.until(() => a.isUp && b.isUp)
        const sent = Array.from(
          { length: 300 },
          (_, i) => [`group ${i % 7} é`, commit(a, b, i)] as const,
        )
        for (const [group, message] of sent) a.transport.send(group, message)
        b.transport.send('g', commit(b, a, 1))
        await net.until(() => b.messages.length === 300 && a.messages.length === 1)
        assert.deepEqual(b.messages, sent)
        assert.deepEqual([a.events, b.events], [['up b#1'], ['up a#1']])
        assert.deepEqual([...a.refusals, ...b.refusals], [])
      })
    }

    test('a response precedes later messages, and an error keeps its fields', async (t) => {
      const net = createFixture(t, kind)
      const [a, b] = await net.startPair()
      b.answer = (from, request, respond) => {
        respond(Buffer.from(`${from.id} ${String(request)}`))
        b.transport.send('g', commit(b, a, 1))
      }
      const seen: unknown[] = []
      a.transport.request('b#1', bytes, 60_000, (result) =>
        seen.push(String(result), a.messages.length),
      )
      await net.until(() => a.messages.length === 1)
      assert.deepEqual(seen, ['a#1 request', 0])
      b.answer = (_from, _request, respond) =>
        respond(raftError('SETTEE_RAFT_BUSY', '繁忙', { details: { leader: 'c' } }))
      const { code, message, retryable, details, status } = await failureOf(net, call(a, b))
      assert.deepEqual(
        [code, message, retryable, details, status],
        ['SETTEE_RAFT_BUSY', '繁忙', true, { leader: 'c' }, 429],
      )
    })

    test('a request fails once, and its code shows whether it was sent', async (t) => {
      const net = createFixture(t, kind)
      const [a, b] = await net.startPair()
      const responders: ((response: Uint8Array) => void)[] = []
      b.answer = (_from, _request, respond) => void responders.push(respond)
      const [late, cut] = [call(a, b, bytes, 20), call(a, b)]
      assert.equal((await failureOf(net, late)).code, 'SETTEE_RAFT_OUTCOME_UNKNOWN')
      await net.until(() => responders.length === 2)
      responders[0]!(bytes)
      await b.transport.close()
      responders[1]!(bytes)
      assert.equal((await failureOf(net, cut)).code, 'SETTEE_RAFT_OUTCOME_UNKNOWN')
      const unsent = call(a, b)
      assert.equal(unsent.length, 0)
      assert.equal((await failureOf(net, unsent)).code, 'SETTEE_RAFT_UNREACHABLE')
      assert.deepEqual([late.length, cut.length], [1, 1])
    })

    test('close sends the queued messages, and fails the pending calls', async (t) => {
      const net = createFixture(t, kind)
      const [a, b] = await net.startPair()
      b.answer = () => {}
      const pending = call(a, b)
      const asking = a.transport.ask(b.greeting.address, bytes, 60_000)
      a.transport.send('g', commit(a, b, 1))
      await Promise.all([
        assert.rejects(asking, { code: 'SETTEE_RAFT_UNREACHABLE' }),
        a.transport.close(),
      ])
      assert.equal((pending[0] as SetteeError).code, 'SETTEE_RAFT_OUTCOME_UNKNOWN')
      await net.until(() => !b.isUp)
      assert.deepEqual([b.messages.length, a.events, b.refusals], [1, ['up b#1'], []])
    })

    test('a node is reached at its new address, and groups are named again', async (t) => {
      const net = createFixture(t, kind)
      const [a, b] = await net.startPair()
      a.transport.send('one', commit(a, b, 1))
      const moved = await net.start('b#1')
      await b.transport.close()
      a.dial(moved)
      await net.until(() => a.events.length === 3)
      a.transport.send('one', commit(a, b, 2))
      await net.until(() => moved.messages.length === 1)
      assert.deepEqual(moved.messages, [['one', commit(a, b, 2)]])
      assert.deepEqual(a.events, ['up b#1', 'down b#1', 'up b#1'])
    })

    const refusals = [
      ['an emptied folder', 'b#2', { clusterId: '' }, 'SETTEE_RAFT_STATE_LOST'],
      ['another member', 'c#1', {}, 'SETTEE_RAFT_WRONG_CLUSTER'],
      ['another cluster name', 'b#1', { cluster: 'other' }, 'SETTEE_RAFT_WRONG_CLUSTER'],
      ['another cluster id', 'b#2', { clusterId: 'other' }, 'SETTEE_RAFT_WRONG_CLUSTER'],
      ['another token', 'b#1', { token: 'other' }, 'SETTEE_RAFT_REFUSED'],
    ] as const
    for (const [name, id, options, code] of refusals) {
      test(`${name} is refused, and reported on both sides`, async (t) => {
        const net = createFixture(t, kind)
        const [a, b] = [await net.start('a#1'), await net.start(id, options)]
        a.transport.setPeers(new Map([['b#1', b.greeting.address]]))
        await net.until(() => a.refusals.length > 0 && b.refusals.length > 0)
        assert.deepEqual([codesOf(a), codesOf(b), a.events, b.events], [[code], [code], [], []])
        if (code === 'SETTEE_RAFT_REFUSED') return
        assert.deepEqual(a.refusals[0]!.details, {
          callerId: 'a#1',
          expectedId: 'b#1',
          actualId: id,
          ...(![a.greeting.clusterId, ''].includes(b.greeting.clusterId) && {
            clusterIds: [a.greeting.clusterId, b.greeting.clusterId],
          }),
        })
        assert.match(b.refusals[0]!.message, new RegExp(`"a#1".*"${id}"`))
      })
    }

    test('a node without a cluster id can only ask, and connects once it has one', async (t) => {
      const net = createFixture(t, kind)
      const [a, b] = [await net.start('a#1'), await net.start('b#1', { clusterId: '' })]
      const stranger = await net.start('c#1', { cluster: 'other' })
      a.dial(b)
      b.dial(a)
      const ask = (from: TestNode, to: TestNode) =>
        net.settle(from.transport.ask(to.greeting.address, bytes, 60_000))
      assert.deepEqual([await ask(a, b), await ask(b, a)], [bytes, bytes])
      assert.deepEqual([a.events, b.events, a.refusals, b.refusals], [[], [], [], []])
      await assert.rejects(ask(stranger, a), { code: 'SETTEE_RAFT_WRONG_CLUSTER' })
      b.greeting = { ...b.greeting, clusterId: a.greeting.clusterId }
      await net.until(() => a.isUp && b.isUp)
    })

    test('a message above the maxMessageBytes of its receiver is reported on both sides', async (t) => {
      const net = createFixture(t, kind)
      const [a, b] = await net.startPair({}, { maxMessageBytes: 20_000 })
      assert.equal(
        (await failureOf(net, call(a, b, Buffer.alloc(20_000)))).code,
        'SETTEE_RAFT_TOO_LARGE',
      )
      a.transport.send('g', append(a, b, 19_000))
      a.transport.send('g', append(a, b, 20_000))
      a.transport.send('g', commit(a, b, 1))
      assert.deepEqual([a.events, a.refusals], [['up b#1'], []])
      await net.until(() => a.events.length === 3 && b.events.length === 3)
      assert.equal(b.messages.length, 1)
      for (const node of [a, b]) {
        assert.deepEqual(codesOf(node), ['SETTEE_RAFT_TOO_LARGE'])
        assert.match(node.refusals[0]!.message, /"a#1".*8388608.*"b#1".*20000/)
      }
    })

    test('maxMessageBytes allows a message above the default limit', async (t) => {
      const net = createFixture(t, kind)
      const [a, b] = await net.startPair({}, { maxMessageBytes: 10 * 2 ** 20 })
      const message = append(a, b, 9 * 2 ** 20)
      a.transport.send('g', message)
      await net.until(() => b.messages.length === 1)
      assert.deepEqual(b.messages, [['g', message]])
    })
  })
}
