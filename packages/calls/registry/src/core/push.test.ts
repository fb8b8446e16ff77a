import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import * as fc from 'fast-check'
import { ReceivedList } from '../client/received-list.ts'
import { parsePublisherRegister, parseSubscriberRegister } from '../protocol/messages.ts'
import { pushFor } from './push.ts'
import { Registry, type Session, type Subscription } from './registry.ts'

function publish(
  registry: Registry,
  session: Session,
  fields: { readonly registId: string; readonly data?: string; readonly zone?: string },
): void {
  const { data, ...rest } = fields
  const known = [...session.publishers].find(({ register }) => register.registId === rest.registId)
  const version = (known?.register.version ?? 0) + 1
  const register = { dataId: 'shop', version, ...rest }
  const change = data === undefined ? { eventType: 'UNREGISTER' } : { dataList: [{ data }] }
  registry.stepPublish(session, parsePublisherRegister({ ...register, ...change }), 1)
}

function subscribe(registry: Registry, fields: Readonly<Record<string, unknown>>): Subscription {
  const register = { dataId: 'shop', registId: 's', version: 1, scope: 'global', ...fields }
  const session = registry.stepConnect('consumer')
  return registry.stepSubscribe(session, parseSubscriberRegister(register), 1)!
}

/** The push arrives, and its acknowledgement comes back. */
function deliver(subscription: Subscription, list: ReceivedList): boolean {
  const push = pushFor(subscription, false)
  const isComplete = list.take(push)
  assert.ok(
    isComplete || push.version !== subscription.pushedVersion,
    'the push never sends its last part',
  )
  subscription.pushedVersion = push.version
  subscription.withdrawnVersion = subscription.datum.version
  return isComplete
}

/** What a consumer should see, in any order. */
function expected({ datum, register }: Subscription): string[] {
  const seen = [...datum.publishers.values()].filter(
    (publisher) => register.scope !== 'zone' || publisher.register.zone === register.zone,
  )
  return seen.flatMap((publisher) => publisher.register.dataList.map(({ data }) => data)).toSorted()
}

describe('a push to a subscriber', () => {
  test('is the difference from the list that the subscriber has acknowledged', () => {
    const registry = new Registry()
    const provider = registry.stepConnect('provider')
    const subscription = subscribe(registry, { takesChanges: true })
    for (const registId of ['a', 'b', 'c'])
      publish(registry, provider, { registId, data: registId })
    const list = new ReceivedList()
    assert.equal(deliver(subscription, list), true)
    publish(registry, provider, { registId: 'b' })
    publish(registry, provider, { registId: 'd', data: 'd' })
    const push = pushFor(subscription, false)
    assert.equal(push.withdrawn.length, 1)
    assert.deepEqual(
      Object.values(push.data).flatMap((boxes) => boxes.map(({ data }) => data)),
      ['d'],
    )
    assert.equal(deliver(subscription, list), true)
    assert.deepEqual(list.urls, ['a', 'c', 'd'])
  })

  test('is the full list for subscribers that keep no list', () => {
    const registry = new Registry()
    const provider = registry.stepConnect('provider')
    const subscription = subscribe(registry, {})
    const long = 'x'.repeat(60_000)
    for (const registId of ['a', 'b', 'c']) publish(registry, provider, { registId, data: long })
    const list = new ReceivedList()
    deliver(subscription, list)
    publish(registry, provider, { registId: 'a' })
    const push = pushFor(subscription, false)
    assert.equal(push.since, 0)
    assert.equal(push.isComplete, true)
    assert.deepEqual(
      Object.values(push.data).map((boxes) => boxes.length),
      [2],
    )
  })

  test('is split into parts if the list is long, and is applied when all have arrived', () => {
    const registry = new Registry()
    const provider = registry.stepConnect('provider')
    const data = 'x'.repeat(10_000)
    for (let i = 0; i < 100; i++) publish(registry, provider, { registId: `p${i}`, data })
    const subscription = subscribe(registry, { takesChanges: true })
    const list = new ReceivedList()
    let parts = 1
    for (; !deliver(subscription, list); parts++) assert.deepEqual(list.urls, [])
    assert.equal(list.urls.length, 100)
    assert.equal(parts, 25)
  })

  test('is the full list if the changes since the acknowledgement are no longer stored', () => {
    const registry = new Registry()
    const provider = registry.stepConnect('provider')
    const subscription = subscribe(registry, { takesChanges: true })
    publish(registry, provider, { registId: 'stays', data: 'stays' })
    const list = new ReceivedList()
    deliver(subscription, list)
    for (let i = 0; i < 10_000; i++) publish(registry, provider, { registId: 'p', data: `${i}` })
    assert.ok(subscription.datum.withdrawals.length < 200, 'the stored changes are limited')
    assert.equal(pushFor(subscription, false).since, 0)
    deliver(subscription, list)
    assert.deepEqual(list.urls, ['stays', '9999'])
  })

  test('a difference is not applied to a missing list', () => {
    const registry = new Registry()
    const provider = registry.stepConnect('provider')
    const subscription = subscribe(registry, { takesChanges: true })
    publish(registry, provider, { registId: 'a', data: 'a' })
    deliver(subscription, new ReceivedList())
    publish(registry, provider, { registId: 'b', data: 'b' })
    assert.throws(() => new ReceivedList().take(pushFor(subscription, false)), {
      code: 'SETTEE_REGISTRY_BAD_MESSAGE',
    })
  })

  test('results in the correct list, whatever happens to individual pushes', async () => {
    const change = fc.record({
      registId: fc.constantFrom('a', 'b', 'c', 'd', 'e'),
      // Long enough that three of them need two parts; none withdraws.
      data: fc.option(
        fc.constantFrom('x', 'y', 'z').map((letter) => letter.repeat(12_000)),
        { nil: undefined, freq: 4 },
      ),
      zone: fc.constantFrom('east', 'west'),
      /** What happens to the next push. */
      fate: fc.constantFrom('taken', 'taken', 'lost', 'answer lost', 'refused', 'not sent'),
    })
    const subscriber = fc.record({
      takesChanges: fc.boolean(),
      scope: fc.constantFrom('global', 'zone'),
      zone: fc.constantFrom('east', 'west'),
    })
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 40 }), subscriber, (changes, fields) => {
        const registry = new Registry()
        const provider = registry.stepConnect('provider')
        const subscription = subscribe(registry, fields)
        const list = new ReceivedList()
        for (const { fate, data, ...rest } of changes) {
          publish(registry, provider, { ...rest, ...(data !== undefined && { data }) })
          if (fate === 'taken') deliver(subscription, list)
          else if (fate === 'answer lost') list.take(pushFor(subscription, false))
          else if (fate === 'refused') subscription.pushedVersion = 0
        }
        for (let parts = 0; !deliver(subscription, list); parts++) assert.ok(parts < 5)
        assert.deepEqual(list.urls.toSorted(), expected(subscription))
      }),
      { seed: 7, numRuns: 2000 },
    )
  })

  test('withdraws only endpoints that the subscriber has received, and only once', () => {
    const registry = new Registry()
    const provider = registry.stepConnect('provider')
    const subscription = subscribe(registry, { takesChanges: true })
    publish(registry, provider, { registId: 'a', data: 'a' })
    publish(registry, provider, { registId: 'a' })
    deliver(subscription, new ReceivedList())
    publish(registry, provider, { registId: 'b', data: 'b' })
    publish(registry, provider, { registId: 'b' })
    assert.deepEqual(pushFor(subscription, false).withdrawn, [])
  })

  test('is a difference exactly as long as every missing withdrawal is still stored', () => {
    const registry = new Registry()
    const provider = registry.stepConnect('provider')
    for (const registId of ['a', 'b', 'c']) publish(registry, provider, { registId, data: 'first' })
    // With two other endpoints that stay, the 105th withdrawal drops the first 52 from the history.
    const subscriptions = Array.from({ length: 105 }, (_, i) => {
      const subscription = subscribe(registry, { registId: `s${i}`, takesChanges: true })
      deliver(subscription, new ReceivedList())
      assert.equal(subscription.datum.withdrawals.length, i)
      publish(registry, provider, { registId: 'a', data: `${i}` })
      return subscription
    })
    assert.equal(
      subscriptions.findIndex((one) => pushFor(one, false).since > 0),
      52,
    )
  })
})
