import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import * as fc from 'fast-check'
import {
  parsePublisherRegister,
  parseSubscriberRegister,
  type PublisherRegister,
  type SubscriberRegister,
} from '../protocol/messages.ts'
import { pushFor } from './push.ts'
import { Registry, type Session } from './registry.ts'

function publisher(fields: Partial<PublisherRegister> & { data?: string } = {}): PublisherRegister {
  const { data = '127.0.0.1:1', ...rest } = fields
  return {
    ...parsePublisherRegister({ dataId: 'shop@DEFAULT', registId: 'p1', version: 1 }),
    dataList: [{ data }],
    ...rest,
  }
}

function subscriber(fields: Partial<SubscriberRegister> = {}): SubscriberRegister {
  return {
    ...parseSubscriberRegister({ dataId: 'shop@DEFAULT', registId: 's1', version: 1 }),
    ...fields,
  }
}

/** The list that a subscriber would be pushed now. */
function pushed(registry: Registry, registId = 's1'): string[] {
  const [datum] = registry.data.values()
  const subscription = datum?.subscriptions.get(registId)
  if (subscription === undefined) return []
  const { data } = pushFor(subscription, false)
  return Object.values(data).flatMap((boxes) => boxes.map((box) => box.data))
}

describe('registry', () => {
  test('a subscriber receives the current list, even if it is empty', () => {
    const registry = new Registry()
    const c1 = registry.stepConnect('c1')
    const c2 = registry.stepConnect('c2')
    assert.equal(registry.stepSubscribe(c1, subscriber(), 1000)?.pushedVersion, 0)
    assert.deepEqual(pushed(registry), [])
    registry.stepPublish(c2, publisher(), 1001)
    assert.deepEqual(pushed(registry), ['127.0.0.1:1'])
  })

  test("a closed connection's publications are removed once, and others stay", () => {
    const registry = new Registry()
    const c1 = registry.stepConnect('c1')
    const c2 = registry.stepConnect('c2')
    const c3 = registry.stepConnect('c3')
    registry.stepSubscribe(c1, subscriber(), 1)
    registry.stepPublish(c2, publisher({ registId: 'a', data: 'a' }), 2)
    registry.stepPublish(c3, publisher({ registId: 'b', data: 'b' }), 3)
    const effects = registry.stepDisconnect(c2, 4)
    assert.equal(effects.length, 1)
    assert.deepEqual(pushed(registry), ['b'])
    assert.deepEqual(registry.stepDisconnect(c2, 5), [])
  })

  test('an owner that came back on a new connection survives the end of its old one', () => {
    const registry = new Registry()
    const c1 = registry.stepConnect('c1')
    const old = registry.stepConnect('old')
    const fresh = registry.stepConnect('new')
    registry.stepSubscribe(c1, subscriber(), 1)
    registry.stepPublish(old, publisher(), 2)
    registry.stepPublish(fresh, publisher(), 3)
    assert.deepEqual(registry.stepDisconnect(old, 4), [])
    assert.deepEqual(pushed(registry), ['127.0.0.1:1'])
  })

  test('a late message from an old connection does not undo the new one', () => {
    const registry = new Registry()
    const old = registry.stepConnect('old')
    const fresh = registry.stepConnect('new')
    registry.stepPublish(fresh, publisher({ data: 'new' }), 1)
    registry.stepSubscribe(fresh, subscriber(), 2)
    registry.stepPublish(old, publisher({ data: 'old', version: 9 }), 3)
    registry.stepSubscribe(old, subscriber(), 4)
    registry.stepDisconnect(old, 5)
    assert.deepEqual(pushed(registry), ['new'])
  })

  test('repeating a publication is not a change; different data or a withdrawal is', () => {
    const registry = new Registry()
    const c1 = registry.stepConnect('c1')
    const c2 = registry.stepConnect('c2')
    const subscription = registry.stepSubscribe(c1, subscriber(), 1)
    const datum = subscription?.datum
    assert.equal(registry.stepPublish(c2, publisher(), 2), datum)
    assert.equal(registry.stepPublish(c2, publisher(), 3), undefined)
    assert.equal(registry.stepPublish(c2, publisher({ version: 2, data: 'x' }), 4), datum)
    assert.equal(registry.stepPublish(c2, publisher({ version: 1, data: 'late' }), 5), undefined)
    assert.deepEqual(pushed(registry), ['x'])
    const gone = publisher({ version: 3, eventType: 'UNREGISTER' })
    assert.equal(registry.stepPublish(c2, gone, 6), datum)
    assert.deepEqual(pushed(registry), [])
  })

  test('versions always increase, whatever the clock does, and across a restart', () => {
    const seen: number[] = []
    const registry = new Registry()
    const session = registry.stepConnect('c1')
    registry.stepSubscribe(session, subscriber(), 2_000_000_000_000)
    const [datum] = registry.data.values()
    // The clock moves backwards, forwards, to before 2020, and to the year 9999.
    for (const now of [2_000_000_000_000, 1_999_999_999_000, 2_000_000_000_001, 0, 253e12, 0]) {
      const version = seen.length + 1
      registry.stepPublish(session, publisher({ version, data: String(version) }), now)
      seen.push(datum!.version)
    }
    assert.deepEqual(
      seen,
      seen.toSorted((a, b) => a - b),
    )
    assert.equal(new Set(seen).size, seen.length)
    assert.ok(seen.every(Number.isSafeInteger))
    const restarted = new Registry()
    restarted.stepSubscribe(restarted.stepConnect('c1'), subscriber(), 2_000_000_001_000)
    assert.ok([...restarted.data.values()][0]!.version > seen[2]!)
  })

  test('a push carries the zone of the subscriber, not that of the server', () => {
    const registry = new Registry()
    const c1 = registry.stepConnect('c1')
    const c2 = registry.stepConnect('c2')
    const c3 = registry.stepConnect('c3')
    registry.stepPublish(c2, publisher({ zone: 'GZ00A' }), 1)
    registry.stepPublish(c3, publisher({ registId: 'p2', zone: 'GZ00B', data: 'b' }), 1)
    const register = subscriber({ zone: 'GZ00B', scope: 'zone' })
    const push = pushFor(registry.stepSubscribe(c1, register, 2)!, false)
    assert.equal(push.localZone, 'GZ00B')
    assert.deepEqual(
      Object.entries(push.data).map(([zone, boxes]) => [zone, boxes.map(({ data }) => data)]),
      [['GZ00B', ['b']]],
    )
  })

  test('a registId that is reused for two services and both roles leaves no stale entry', () => {
    const registry = new Registry()
    const c1 = registry.stepConnect('c1')
    registry.stepPublish(c1, publisher({ registId: 'same' }), 1)
    registry.stepPublish(c1, publisher({ registId: 'same', dataId: 'other' }), 2)
    registry.stepSubscribe(c1, subscriber({ registId: 'same' }), 3)
    registry.stepPublish(c1, publisher({ registId: 'same', eventType: 'UNREGISTER' }), 4)
    assert.equal(registry.data.size, 2)
    registry.stepDisconnect(c1, 5)
    assert.equal(registry.data.size, 0)
  })

  test('a connection cannot withdraw what another has registered', () => {
    const registry = new Registry()
    const c1 = registry.stepConnect('c1')
    const c2 = registry.stepConnect('c2')
    registry.stepPublish(c1, publisher(), 1)
    registry.stepSubscribe(c1, subscriber(), 2)
    registry.stepPublish(c2, publisher({ eventType: 'UNREGISTER', version: 9 }), 3)
    registry.stepSubscribe(c2, subscriber({ eventType: 'UNREGISTER', version: 9 }), 4)
    assert.deepEqual(pushed(registry), ['127.0.0.1:1'])
  })

  test('a connection has a limit of registrations, and repeats are not counted', () => {
    const registry = new Registry({ maxRegistrationsPerConnection: 2 })
    const c1 = registry.stepConnect('c1')
    registry.stepPublish(c1, publisher(), 1)
    registry.stepSubscribe(c1, subscriber(), 2)
    registry.stepSubscribe(c1, subscriber(), 3)
    assert.throws(() => registry.stepSubscribe(c1, subscriber({ dataId: 'third' }), 4), {
      code: 'SETTEE_REGISTRY_LIMIT',
      message: /this connection has 2 registrations/,
    })
    assert.equal(registry.data.size, 1)
    registry.stepSubscribe(c1, subscriber({ eventType: 'UNREGISTER' }), 5)
    registry.stepSubscribe(c1, subscriber({ dataId: 'third' }), 6)
    assert.equal(registry.data.size, 2)
  })

  test('names have a maximum length', () => {
    const registry = new Registry({ maxNameLength: 8 })
    const c1 = registry.stepConnect('c1')
    for (const name of ['dataId', 'registId', 'group', 'instanceId', 'zone', 'appName']) {
      const fields = { dataId: 'd', registId: 'r', group: 'g', instanceId: 'i', zone: 'z' }
      assert.throws(
        () => registry.stepPublish(c1, publisher({ ...fields, [name]: '9chars...' }), 1),
        {
          code: 'SETTEE_REGISTRY_LIMIT',
          message: new RegExp(`^${name} has 9 characters`),
        },
      )
    }
    assert.equal(registry.data.size, 0)
  })

  test('exceeding a limit is refused with the numbers, and leaves no state behind', () => {
    const registry = new Registry({
      maxDataCount: 1,
      maxRegistrationsPerData: 1,
      maxPublishedBytes: 20,
    })
    const c1 = registry.stepConnect('c1')
    registry.stepPublish(c1, publisher(), 1)
    const refused = { code: 'SETTEE_REGISTRY_LIMIT' }
    assert.throws(() => registry.stepPublish(c1, publisher({ dataId: 'other' }), 2), refused)
    assert.throws(() => registry.stepPublish(c1, publisher({ registId: 'p2' }), 2), refused)
    const large = publisher({ data: 'x'.repeat(21) })
    assert.throws(() => registry.stepPublish(c1, large, 2), /21 bytes; the limit is 20/)
    assert.equal(registry.data.size, 1)
  })

  test('agrees with a model that recomputes everything, and drops empty services', async () => {
    const step = fc.record({
      kind: fc.constantFrom('publish', 'withdraw', 'subscribe', 'unsubscribe', 'disconnect'),
      connection: fc.constantFrom('c1', 'c2', 'c3'),
      data: fc.constantFrom('x', 'y'),
      service: fc.constantFrom('a@DEFAULT', 'b@DEFAULT'),
    })
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const registry = new Registry()
        const model = new Map<string, { service: string; data: string }>()
        const subscriptions = new Set<string>()
        const sessions = new Map<string, Session>()
        let version = 0
        for (const { kind, connection, data, service } of steps) {
          version++
          const session = sessions.get(connection) ?? registry.stepConnect(connection)
          sessions.set(connection, session)
          const dataId = service
          const registId = `${connection} ${service}`
          if (kind === 'publish') {
            registry.stepPublish(session, publisher({ dataId, registId, version, data }), version)
            model.set(registId, { service, data })
          } else if (kind === 'withdraw') {
            const eventType = 'UNREGISTER'
            const gone = publisher({ dataId, registId, version, eventType })
            registry.stepPublish(session, gone, version)
            model.delete(registId)
          } else if (kind === 'subscribe') {
            registry.stepSubscribe(session, subscriber({ dataId, registId, version }), version)
            subscriptions.add(registId)
          } else if (kind === 'unsubscribe') {
            const eventType = 'UNREGISTER'
            const gone = subscriber({ dataId, registId, version, eventType })
            registry.stepSubscribe(session, gone, version)
            subscriptions.delete(registId)
          } else {
            registry.stepDisconnect(session, version)
            sessions.delete(connection)
            for (const key of [...model.keys(), ...subscriptions]) {
              if (!key.startsWith(connection)) continue
              model.delete(key)
              subscriptions.delete(key)
            }
          }
          const published = [...registry.data.values()].flatMap((datum) =>
            [...datum.publishers].map(([id, { register }]) => [id, register.dataList[0]!.data]),
          )
          assert.deepEqual(
            new Map(published as [string, string][]),
            new Map([...model].map(([id, { data: known }]) => [id, known])),
          )
          const subscribed = [...registry.data.values()].flatMap((d) => [...d.subscriptions.keys()])
          assert.deepEqual(new Set(subscribed), subscriptions)
          for (const datum of registry.data.values()) {
            assert.ok(datum.publishers.size + datum.subscriptions.size > 0, 'an empty datum stays')
          }
        }
      }),
      { seed: 4, numRuns: 300 },
    )
  })
})
