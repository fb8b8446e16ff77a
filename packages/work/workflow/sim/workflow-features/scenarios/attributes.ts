/**
 * Orders change their attributes in stages, and then succeed, fail or wait. Searches run all the
 * time. The step after each change shows which values an order can have at present.
 */
import { defineErrors } from '@settee/kit/internal'
import type { Chance } from '@settee/sim/chance'
import { workflowEvent, type Workflow, type WorkflowListOptions } from '../../../src/index.ts'
import type { Fixture, SimulatedFlow } from '../fixture.ts'

type Values = Record<string, string | undefined>

interface Order {
  /** The first are the attributes of the start. */
  readonly changes: readonly Values[]
  readonly continuesAfter: number
  readonly ending: 'succeeds' | 'waits' | 'DECLINED' | 'SOLD_OUT'
  /** The last change that is known to be stored; -1 before the start is confirmed. */
  stage: number
}

const orderError = defineErrors({
  DECLINED: { retryable: false, summary: 'The card was declined.' },
  SOLD_OUT: { retryable: false, summary: 'The item is sold out.' },
})
const unsent = workflowEvent('unsent')
const customers = ['ada', 'a=b&c "d"\u00e9']
const regions = ['north', 'south']
const filters: readonly Record<string, string>[] = [
  ...customers.map((customer) => ({ customer })),
  ...regions.flatMap((region) => [{ region }, { region, customer: 'ada' }]),
]

export function simulateAttributes(fixture: Fixture): Promise<void> {
  return new AttributeScenario(fixture).run()
}

class AttributeScenario {
  readonly #fixture: Fixture
  readonly #workflow: Workflow<number, void>
  readonly #orders = new Map<string, Order>()

  constructor(fixture: Fixture) {
    this.#fixture = fixture
    this.#workflow = fixture.define('order', this.#runOrder)
  }

  async run(): Promise<void> {
    const fixture = this.#fixture
    await fixture.start()
    await Promise.all([
      fixture.spread(10, 6000, (index) => this.#place(`order-${index}`, drawOrder(fixture.chance))),
      fixture.spread(30, 12_000, () => this.#search(fixture.chance.pick(filters), 100)),
    ])
    await fixture.waitForCalm()
    await Promise.all(filters.map((filter) => this.#search(filter, 2)))
    for (const errorCode of ['DECLINED', 'SOLD_OUT']) {
      const expected = [...this.#orders].flatMap(([id, { ending }]) =>
        ending === errorCode ? id : [],
      )
      const found = await this.#list({ errorCode, limit: 2 })
      fixture.checkEqual(
        found,
        expected.sort(),
        'a search by error code finds the failures',
        'search',
      )
    }
  }

  readonly #runOrder = async (flow: SimulatedFlow, from: number): Promise<void> => {
    const order = this.#orders.get(flow.id)!
    for (let stage = from; stage < order.changes.length; stage++) {
      await flow.sleep(flow.random() < 0.5 ? 10 : 1500)
      flow.setAttributes(order.changes[stage]!)
      await flow.step('note', () => this.#reach(flow.id, stage))
      if (stage === order.continuesAfter) return flow.continueAsNew(stage + 1)
    }
    if (order.ending === 'waits') await flow.waitFor(unsent)
    else if (order.ending !== 'succeeds') throw orderError(order.ending, 'the order has failed')
  }

  #reach(id: string, stage: number): void {
    const order = this.#orders.get(id)!
    this.#fixture.world.trace.add(id, `is at stage ${stage}`)
    order.stage = Math.max(order.stage, stage)
  }

  async #place(id: string, order: Order): Promise<void> {
    const [fixture, workflow] = [this.#fixture, this.#workflow]
    this.#orders.set(id, order)
    await fixture.call(id, 'start', ({ start }) =>
      start(workflow, 1, { id, attributes: order.changes[0] }),
    )
    this.#reach(id, 0)
    if (order.ending !== 'waits')
      await fixture.attempt(id, 'result', ({ result }) => result(workflow, id))
    while (order.stage < order.changes.length - 1) await fixture.sleep(1000)
  }

  async #search(attributes: Record<string, string>, limit: number): Promise<void> {
    const fixture = this.#fixture
    const sentMs = fixture.world.nowMs
    const stages = new Map(this.#orders.entries().map(([id, { stage }]) => [id, stage]))
    const found = await this.#list({ attributes, limit })
    fixture.checkEqual(found, [...new Set(found)], 'a search lists a workflow once', 'search')
    for (const [id, order] of this.#orders) {
      const first = fixture.mayBeStale(sentMs) ? -1 : (stages.get(id) ?? -1)
      const possible = new Set<boolean>()
      for (let stage = first; stage <= Math.max(order.stage, 0) + 1; stage++) {
        const values = Object.assign({}, ...order.changes.slice(0, stage + 1)) as Values
        possible.add(Object.entries(attributes).every(([name, value]) => values[name] === value))
      }
      const facts = { sentMs, attributes, found, order }
      fixture.check(
        possible.has(found.includes(id)),
        'a search finds exactly the workflows that match',
        id,
        facts,
      )
    }
  }

  /** Returns the ids of all pages, sorted. */
  async #list(options: WorkflowListOptions): Promise<string[]> {
    const { items, next } = await this.#fixture.call(
      'search',
      JSON.stringify(options),
      ({ list }) => list(this.#workflow, options),
    )
    if (items.length > 0) this.#fixture.world.count('pages with matches')
    const rest = next === undefined ? [] : await this.#list({ ...options, cursor: next })
    return [...items.map(({ id }) => id), ...rest].sort()
  }
}

function drawOrder(chance: Chance): Order {
  const drawChange = (): Values =>
    chance.happens(0.3)
      ? { customer: chance.pick([...customers, undefined]) }
      : { region: chance.pick([...regions, undefined]) }
  const first = chance.happens(0.8) ? { customer: chance.pick(customers) } : {}
  return {
    changes: [first, ...Array.from({ length: chance.integer(0, 4) }, drawChange)],
    continuesAfter: chance.integer(1, 4),
    ending: chance.pick(['succeeds', 'waits', 'DECLINED', 'SOLD_OUT'] as const),
    stage: -1,
  }
}
