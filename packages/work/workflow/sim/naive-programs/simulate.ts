/**
 * Simulates one seed: naive workflows meet slow answers, outages and kills. Each effect must happen
 * at most once, and be kept, compensated or reported.
 */
import { fromContext } from '@settee/boot/internal'
import { refuse } from '@settee/kit'
import { type Step } from '@settee/durable/internal'
import { schedule } from '@settee/scheduler/internal'
import type { SeedResult } from '@settee/sim/seeded-world'
import type { Workflow } from '../../src/index.ts'
import { ownApplication, type Application } from '../workflow-features/application.ts'
import type { Fixture, SimulatedFlow } from '../workflow-features/fixture.ts'
import { runScenario } from '../workflow-features/run-scenario.ts'
import { audit } from './audit.ts'
import { drawProgram, type Action, type Program, type StepNode } from './program.ts'
import { Provider, strikes } from './provider.ts'

interface Delegated {
  readonly id: string
  readonly label: string
  readonly at: number
}

export function simulateSeed(seed: number): Promise<SeedResult> {
  return runScenario((fixture) => new Scenario(fixture).run(), seed)
}

class Scenario {
  readonly #fixture: Fixture
  readonly #provider: Provider
  readonly #main: Workflow<{ id: string; program: Program }, void>
  readonly #side: Workflow<Delegated, void>

  constructor(fixture: Fixture) {
    this.#fixture = fixture
    const provider = (this.#provider = new Provider(fixture.world))
    this.#main = fixture.define('main', (flow, { id, program }) =>
      this.#interpret(flow, id, program),
    )
    this.#side = fixture.define('side', (flow, { id, label }: Delegated) =>
      flow.step('apply', ({ uses }) => provider.call(uses, id, 'apply', label)),
    )
    const handler = fromContext((ctx) => {
      const application = ownApplication.create(ctx)
      return ({ payload }: { payload: Delegated }) =>
        provider.call(application, payload.id, 'apply', payload.label)
    })
    const options = { maxAttempts: 100, backoff: { minMs: 50, maxMs: 1000 } }
    fixture.modules.push(schedule<Delegated>('side', options, handler))
  }

  async run(): Promise<void> {
    const fixture = this.#fixture
    const { chance, world } = fixture
    await fixture.start()
    const runs = await fixture.spread(4, 6000, async (index) => {
      const id = `order-${index}`
      const program = drawProgram(chance, id)
      world.trace.add(id, JSON.stringify(program))
      await fixture.call(id, 'start', ({ start }) => start(this.#main, { id, program }, { id }))
      const isCancelled = chance.happens(0.25)
      if (isCancelled) await world.pause(3000)
      if (isCancelled) await fixture.attempt(id, 'cancel', ({ cancel }) => cancel(this.#main, id))
      return { id, program, isCancelled }
    })
    await fixture.waitForCalm()
    await fixture.sleep(25_000)
    const { items } = await fixture.call('', 'list', ({ list }) => list(this.#main, { limit: 100 }))
    for (const run of runs) {
      const { id } = run
      const { status } = await fixture.call(id, 'status', (client) => client.status(this.#main, id))
      const isReported = items.some((one) => one.id.includes(id) && one.problem !== undefined)
      audit(fixture, this.#provider, { ...run, status, isReported })
    }
  }

  async #interpret(
    flow: SimulatedFlow,
    id: string,
    { nodes, endsWithRefusal }: Program,
  ): Promise<void> {
    for (const node of nodes) {
      if (node.is === 'step') await this.#callStep(flow, id, node)
      else if (node.is === 'sleep') await flow.sleep(node.ms)
      else if (node.is === 'child') await flow.child(this.#main, { id, program: node.program })
      else await Promise.all(node.steps.map((step) => this.#callStep(flow, id, step)))
    }
    if (endsWithRefusal) throw refuse('the order is not approved')
  }

  #callStep(flow: SimulatedFlow, id: string, node: StepNode): Promise<void> {
    const compensate = ({ uses }: Step<Application>): Promise<void> =>
      this.#provider.call(uses, id, 'undo', node.actions[0]!.label)
    const run = (step: Step<Application>): Promise<void> => this.#runStep(step, id, node)
    return flow.step(node.name, run, node.hasCompensation ? { compensate } : {})
  }

  async #runStep(step: Step<Application>, id: string, node: StepNode): Promise<void> {
    const { world } = this.#fixture
    const mayFail = (): void => {
      if (strikes(world, 'failed attempts', 0.1)) throw new Error('the mail server does not answer')
    }
    mayFail()
    if (node.refuses === 'before') throw refuse('not enough money')
    for (const action of node.actions) {
      await this.#act(step.uses, id, action)
      mayFail()
    }
    if (node.refuses === 'after') throw refuse('the daily limit is exceeded')
  }

  async #act(application: Application, id: string, { kind, label }: Action): Promise<void> {
    const content = { id, label, at: application.clock.now() }
    if (kind === 'job') await application.jobs.enqueue('side', content)
    else if (kind === 'start') await application.workflows.start(this.#side, content)
    else await this.#provider.call(application, id, kind === 'call' ? 'apply' : 'plain', label)
  }
}
