/** Scenarios for tag filters and SQL92 filters. */
import assert from 'node:assert/strict'
import { bodiesOf, type ConsumerOptions, type TestMessage } from './clients.ts'
import type { Fixture, Scenario } from './fixture.ts'

const orders: readonly TestMessage[] = [
  { body: 'a', tag: 'paid', properties: { amount: '5', region: 'east', vip: 'true' } },
  { body: 'b', tag: 'paid', properties: { amount: '100', region: 'west', vip: 'false' } },
  { body: 'c', tag: 'refunded', properties: { amount: '99.5', region: "o'hare" } },
  { body: 'd', tag: 'placed', properties: { amount: 'many', region: 'north-east' } },
  { body: 'e', properties: { amount: '-3' } },
  { body: 'f', tag: 'placed' },
]

/** The bodies of the orders that each expression selects. */
const selections: Readonly<Record<string, string>> = {
  "TAGS IN ('paid', 'refunded') AND amount > 50.0": 'bc',
  'amount BETWEEN -3 AND 5 OR region IS NULL': 'aef',
  "NOT (region = 'east')": 'bcd',
  "region <> 'west' AND region NOT IN ('east')": 'cd',
  "region = 'o''hare' or vip = TRUE": 'ac',
  'amount >= 99.5': 'bc',
  "region CONTAINS 'east' AND region NOT STARTSWITH 'north'": 'a',
  'TAGS IS NULL': 'e',
}

export const filterScenarios: readonly Scenario[] = [
  {
    name: 'a tag filter selects messages',
    async play(fixture) {
      await sendOrders(fixture)
      assert.equal(await select(fixture, { tags: 'paid || refunded || last' }), 'abc')
      await fixture.waitForLag(0)
    },
  },
  {
    name: 'a tag filter applies to a pull consumer',
    isLong: true,
    async play(fixture) {
      await sendOrders(fixture)
      const consumer = await fixture.startPullConsumer({ tags: 'placed || last' })
      assert.deepEqual(bodiesOf(await consumer.waitForBodies(['last'])), ['d', 'f', 'last'])
    },
  },
  {
    name: 'an SQL92 filter selects messages',
    play: (fixture) => expectSelections(fixture, Object.entries(selections).slice(0, 1)),
  },
  {
    name: 'SQL92 filters treat numbers, quotes and missing properties alike',
    isLong: true,
    play: (fixture) => expectSelections(fixture, Object.entries(selections).slice(1)),
  },
  {
    name: 'an SQL92 filter applies to a pull consumer',
    feature: 'Java API',
    async play(fixture) {
      await sendOrders(fixture)
      const sql = "region = 'west' OR TAGS = 'last'"
      const puller = await fixture.startPullConsumer({ sql, group: `${fixture.group}-pull` })
      assert.deepEqual(bodiesOf(await puller.waitForBodies(['last'])), ['b', 'last'])
    },
  },
  {
    name: 'an SQL92 filter applies to broadcast',
    feature: 'orderly broadcast',
    async play(fixture) {
      await sendOrders(fixture)
      const sql = "region = 'west' OR TAGS = 'last'"
      assert.equal(await select(fixture, { sql, isBroadcast: true }), 'b')
    },
  },
  {
    name: 'a bad SQL92 filter is refused when the consumer starts',
    feature: 'Java API',
    async play(fixture) {
      await fixture.until('the filter is refused', async () => {
        try {
          // The client skips the check if its route is late.
          await (await fixture.startPushConsumer({ sql: 'amount > AND' })).close()
          return false
        } catch (error) {
          assert.match(String(error), /CODE: 23/)
          return true
        }
      })
    },
  },
]

/** All go to one queue, so an orderly consumer that has `last` has seen all others. */
async function sendOrders(fixture: Fixture): Promise<void> {
  const producer = await fixture.startProducer()
  await producer.sendToQueue(0, [...orders, { body: 'last', tag: 'last' }])
}

/** Returns the bodies that arrive before `last`. */
async function select(fixture: Fixture, options: ConsumerOptions): Promise<string> {
  const consumer = await fixture.startPushConsumer({ isOrderly: true, ...options })
  return bodiesOf((await consumer.waitForBodies(['last'])).slice(0, -1)).join('')
}

async function expectSelections(fixture: Fixture, expected: [string, string][]): Promise<void> {
  await sendOrders(fixture)
  const found = await Promise.all(
    expected.map(async ([expression], i) => {
      const options = { sql: `TAGS = 'last' OR (${expression})`, group: `${fixture.group}-${i}` }
      return [expression, await select(fixture, options)]
    }),
  )
  assert.deepEqual(found, expected)
}
