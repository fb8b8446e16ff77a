/**
 * Callers book entries in an account, repeat their requests, and query it. Each answer has all
 * entries so far, so all answers must be beginnings of one list. The account continues as new, and
 * is closed while requests arrive.
 */
import { refuse } from '@settee/kit'
import { workflowEvent, workflowQuery, workflowRequest, type Workflow } from '../../../src/index.ts'
import type { Fixture, Outcome, SimulatedFlow } from '../fixture.ts'

interface Booking {
  readonly name: string
  readonly kind: 'plain' | 'step' | 'slow' | 'refused'
}
type Entries = readonly string[]

const book = workflowRequest<Booking, Entries>('book')
const statement = workflowQuery<void, Entries>('statement')
const closed = workflowEvent('closed')

export async function simulateRequests(fixture: Fixture): Promise<void> {
  const generationSize = fixture.chance.pick([2, 4, 100])
  const workflow = fixture.define('account', (flow, entries: Entries) =>
    runAccount(fixture, flow, entries, generationSize),
  )
  const [busy, idle] = ['busy', 'idle'].map((id) => new Account(fixture, workflow, id)) as [
    Account,
    Account,
  ]
  await fixture.start()
  await Promise.all([busy.use(12), idle.use(6), fixture.sleep(7000).then(() => busy.close())])
  await fixture.waitForCalm()
  await fixture.sleep(2000)
  const countWrites = () =>
    ['wake', 'start', 'append', 'post'].map((kind) => fixture.world.counts[`${kind} commands`])
  const before = countWrites()
  await idle.query()
  fixture.checkEqual(countWrites(), before, 'a query stores and wakes nothing', 'idle')
  await idle.close()
  await Promise.all([busy.audit(), idle.audit()])
}

async function runAccount(
  { services }: Fixture,
  flow: SimulatedFlow,
  first: Entries,
  generationSize: number,
): Promise<void> {
  let entries = first
  flow.answer(statement, () => entries)
  flow.handle(book, async ({ name, kind }) => {
    // Handlers that overlap would lose an entry.
    const before = entries
    if (kind === 'refused') throw refuse(name)
    if (kind === 'slow') await flow.sleep(1500)
    if (kind !== 'plain') await flow.step('book', (step) => services.apply(step, flow.id, name))
    return (entries = [...before, name])
  })
  const isClosed = await Promise.race([
    flow.waitFor(closed).then(() => true),
    flow.waitUntil(() => entries.length >= first.length + generationSize).then(() => false),
  ])
  if (!isClosed) await flow.continueAsNew(() => entries)
}

class Account {
  readonly #fixture: Fixture
  readonly #workflow: Workflow<Entries, void>
  readonly #id: string
  readonly #booked: Booking[] = []
  /** The longest list that a caller has got. */
  #known: Entries = []
  #exists = false
  #isClosing = false

  constructor(fixture: Fixture, workflow: Workflow<Entries, void>, id: string) {
    this.#fixture = fixture
    this.#workflow = workflow
    this.#id = id
  }

  async use(count: number): Promise<void> {
    const fixture = this.#fixture
    await fixture.spread(count, 9000, async (index) => {
      const kind = fixture.chance.pick(['plain', 'step', 'step', 'slow', 'refused'] as const)
      const booking = { name: `${kind}-${index}`, kind }
      const [first, second] = await fixture.spread(2, fixture.chance.pick([10, 4000]), () =>
        this.#send(booking),
      )
      fixture.checkEqual(
        second!.value,
        first!.value,
        'a repeated request gets the first answer',
        this.#id,
      )
      if (first!.value !== undefined) this.#booked.push(booking)
      await fixture.world.pause(1000)
      await this.query()
    })
  }

  async query(): Promise<Entries> {
    const [fixture, id, known] = [this.#fixture, this.#id, this.#known]
    const sentMs = fixture.world.nowMs
    const entries = await fixture.call(id, 'query', ({ query }) =>
      query(this.#workflow, id, statement),
    )
    const isFresh = entries.length >= known.length || fixture.mayBeStale(sentMs)
    fixture.check(isFresh, 'a query sees what was answered before it', id, known)
    fixture.world.count('queries')
    this.#observe(entries)
    return entries
  }

  async close(): Promise<void> {
    const [fixture, id, workflow] = [this.#fixture, this.#id, this.#workflow]
    const options = { input: [], signalId: 'close' }
    this.#isClosing = true
    await fixture.call(id, 'close', ({ signalWithStart }) =>
      signalWithStart(workflow, id, closed, undefined, options),
    )
    await fixture.call(id, 'result', ({ result }) => result(workflow, id))
  }

  async audit(): Promise<void> {
    const [fixture, id] = [this.#fixture, this.#id]
    const names = this.#booked.map(({ name }) => name).sort()
    const actual = [(await this.query()).toSorted(), fixture.services.listKept(id)]
    const expected = [names, names.filter((name) => !name.startsWith('plain'))]
    fixture.checkEqual(
      actual,
      expected,
      'a request takes effect once if it is answered, and otherwise not',
      id,
    )
  }

  async #send(booking: Booking): Promise<Outcome<Entries>> {
    const [fixture, id, { name, kind }] = [this.#fixture, this.#id, booking]
    const starts = !this.#exists || fixture.chance.happens(0.3)
    const options = { requestId: name, ...(starts && { orStart: { input: [] } }) }
    const outcome = await fixture.attempt(id, name, ({ request }) =>
      request(this.#workflow, id, book, booking, options),
    )
    const { value, error } = outcome
    const isTooLate = this.#isClosing && /_WORKFLOW_(?:CONFLICT|FAILED)$/.test(error?.code ?? '')
    const isOwn = (kind === 'refused' ? error?.message : value?.at(-1)) === name
    fixture.check(isOwn || isTooLate, 'a request gets its own answer or refusal', id, name)
    fixture.world.count(isTooLate ? 'late requests' : 'answers')
    this.#exists = true
    this.#observe(value ?? [])
    return outcome
  }

  #observe(entries: Entries): void {
    const known = this.#known
    const agrees = entries.every((name, index) => name === (known[index] ?? name))
    this.#fixture.check(agrees, 'all answers agree on one order', this.#id, known)
    if (entries.length > known.length) this.#known = entries
  }
}
