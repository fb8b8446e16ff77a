/**
 * Runs a program as a workflow's function. A block returns the paths of the effects that the
 * function believes to hold. After each scope, a step looks at what the losers have left.
 */
import { refuse } from '@settee/kit'
import { type Step } from '@settee/durable/internal'
import { isSetteeError } from '@settee/kit/internal'
import { workflowEvent, type Workflow } from '../../../src/index.ts'
import type { Application } from '../application.ts'
import type { Fixture, SimulatedFlow } from '../fixture.ts'
import type { Block, Statement } from './scope-program.ts'

/** What all executions of one workflow have done. The function never reads it. */
export interface Facts {
  /** The effects that held when each step began, by its path. */
  readonly predecessors: Map<string, readonly string[]>
  /** The paths of the branches that have lost. */
  readonly losers: Set<string>
  hasRefused: boolean
  hasPivot: boolean
}

export interface Environment {
  readonly fixture: Fixture
  readonly workflow: Workflow<Block, string[]>
  /** By id. The id of a child is that of its parent, followed by its path. */
  readonly facts: Map<string, Facts>
}

const unsent = workflowEvent('unsent')

export class ScopeInterpreter {
  readonly #flow: SimulatedFlow
  readonly #environment: Environment
  readonly #facts: Facts

  constructor(flow: SimulatedFlow, environment: Environment) {
    this.#flow = flow
    this.#environment = environment
    this.#facts = environment.facts.get(flow.id) ?? {
      predecessors: new Map(),
      losers: new Set(),
      hasRefused: false,
      hasPivot: false,
    }
    environment.facts.set(flow.id, this.#facts)
  }

  async runBlock(block: Block, path: string, before: readonly string[]): Promise<string[]> {
    const kept: string[] = []
    for (const [index, statement] of block.entries())
      kept.push(...(await this.#run(statement, `${path}.${index}`, [...before, ...kept])))
    return kept
  }

  async #run(statement: Statement, path: string, before: readonly string[]): Promise<string[]> {
    const flow = this.#flow
    if ('branches' in statement) {
      const [a, b] = statement.branches.map(
        (one, i) => () => this.runBlock(one, path + 'ab'[i], before),
      )
      if (statement.is === 'all') return (await Promise.all([a!(), b!()])).flat()
      const { branch, value } = await flow.first({ a: a!, b: b! })
      await this.#inspectLoser(path + (branch === 'a' ? 'b' : 'a'))
      return value
    }
    if (statement.is === 'within')
      return this.#runWithin(statement.ms, path, () => this.runBlock(statement.body, path, before))
    if (statement.is === 'sleep') await flow.sleep(statement.ms)
    else if (statement.is === 'endless wait') await flow.waitFor(unsent)
    else if (statement.is === 'child')
      await flow.child(this.#environment.workflow, statement.body, {
        id: flow.id + path,
        keep: false,
      })
    else return [await this.#runStep(statement, path, before)]
    return []
  }

  async #runWithin(
    timeoutMs: number,
    path: string,
    run: () => Promise<string[]>,
  ): Promise<string[]> {
    const [flow, { fixture }] = [this.#flow, this.#environment]
    const dueAt = flow.now().getTime() + timeoutMs
    try {
      return await flow.within({ timeoutMs }, run)
    } catch (error) {
      if (!isSetteeError(error, 'SETTEE_WORKFLOW_TIMEOUT')) throw error
      const isDue = flow.now().getTime() >= dueAt || fixture.world.faults.has('wrong clocks')
      fixture.check(isDue, 'no scope times out early', flow.id, path)
      await this.#inspectLoser(path)
      return []
    }
  }

  #runStep(statement: Statement, path: string, before: readonly string[]): Promise<string> {
    const [{ id }, { services }, facts] = [this.#flow, this.#environment.fixture, this.#facts]
    const run = async (step: Step<Application>): Promise<string> => {
      facts.hasRefused ||= statement.is === 'refuse'
      facts.hasPivot ||= statement.is === 'pivot'
      if (statement.is === 'refuse') throw refuse('no funds')
      facts.predecessors.set(path, before)
      await services.apply(step, id, path, 'ms' in statement ? statement.ms : 200)
      if (statement.is === 'endless retries') throw new Error('the response is lost')
      return path
    }
    if (statement.is === 'pivot') return this.#flow.step('pay', run, { kind: 'pivot' })
    // Most steps share a name, so their keys depend on the order in which the branches run.
    return this.#flow.step('hold', run, {
      compensate: (step) => services.undo(step, id, path),
      keep: false,
    })
  }

  #inspectLoser(path: string): Promise<void> {
    const [{ id }, { fixture, facts }] = [this.#flow, this.#environment]
    const inspect = (): void => {
      fixture.world.count('losers')
      this.#facts.losers.add(path)
      for (const { label, undoneMs } of fixture.services.listEffects(id))
        if (label.startsWith(path))
          fixture.check(undoneMs < Infinity, 'a loser is compensated before its scope ends', id, [
            path,
            label,
          ])
      for (const child of facts.keys().filter((one) => one.startsWith(id + path)))
        fixture.check(
          fixture.cluster.checker.hasEnded(child),
          'a scope awaits its children',
          id,
          child,
        )
    }
    return this.#flow.step('inspect', inspect, { kind: 'query' })
  }
}
