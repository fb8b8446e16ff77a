/**
 * Generates a random saga, with a separate record of its step order so that the checker needs no
 * graph.
 */
import { sagaEvent, type Step } from '@settee/durable/internal'
import type { Handler } from '@settee/scheduler'
import { HandledRun } from '@settee/scheduler/internal/durable'
import type { Chance } from '@settee/sim/chance'
import { defineSaga, type Steps } from '../../src/client/define.ts'
import { runSaga, type RunnerOptions } from '../../src/client/saga-engine.ts'
import type { Flow, Graph, Variables } from '../../src/core/graph.ts'
import { jobNameOf } from '../../src/job.ts'

export interface Leaf {
  readonly name: string
  readonly key: string
  readonly kind: 'compensable' | 'pivot' | 'retriable' | 'query' | 'sleep' | 'wait'
  /** The length of a sleep, or the timeout of any other state; 0 means none. */
  readonly ms: number
  /** The event of a wait. */
  readonly event: string
  readonly maxAttempts: number
  /** The error codes that a step lists as refusals. */
  readonly refusesOn: readonly string[]
  /** The states that must end before this one starts. */
  readonly before: readonly Leaf[]
}

/** The function behind every step and compensation. */
export type Work = (leaf: Leaf, seen: Variables, step: Step<unknown>) => Promise<unknown>
type Chain = Steps<unknown, unknown, unknown>

const early = ['compensable', 'compensable', 'compensable', 'query', 'sleep', 'wait'] as const
/** Includes orders that `checkSaga` warns about. They may need an operator, but must do no harm. */
const late = [...early, 'pivot', 'pivot', 'retriable', 'retriable'] as const

export class RandomSaga {
  readonly job: string
  readonly leaves: Leaf[] = []
  readonly timeoutMs: number
  readonly #graph: Graph
  readonly #chance: Chance
  #count = 0

  constructor(chance: Chance, name: string, version = 1) {
    this.#chance = chance
    const timeoutMs = (this.timeoutMs = chance.pick([0, 0, 3000, 15_000]))
    const empty = defineSaga<unknown>(name, { version, ...(timeoutMs > 0 && { timeoutMs }) })
    this.#graph = this.#drawFlow(empty, '', [], chance.integer(2, 5)).graph
    this.job = jobNameOf(this.#graph)
  }

  /** @param isRenamed whether sagas that started earlier see the steps under other names. */
  handlerOf(
    options: Omit<RunnerOptions, 'graph' | 'uses'>,
    uses: Work,
    isRenamed = false,
  ): Handler<unknown> {
    const renamed = isRenamed ? { ...this.#graph, ...renameSteps(this.#graph) } : this.#graph
    return (run) => {
      const attempt = HandledRun.attemptOf(run)
      const graph = attempt.start.sagaHistory!.entries.length > 0 ? renamed : this.#graph
      return runSaga({ ...options, uses, graph }, attempt, run.payload)
    }
  }

  #drawFlow(start: Chain, prefix: string, outside: readonly Leaf[], length: number): Chain {
    const chance = this.#chance
    const from = this.leaves.length
    let chain = start
    for (let i = 0; i < length; i++) {
      const name = `s${++this.#count}`
      const key = prefix + name
      const before = [...outside, ...this.leaves.slice(from)]
      const branch = (n: number) => (one: Chain) =>
        this.#drawFlow(one, `${key}[${n}]/`, before, chance.integer(1, 2))
      chain =
        this.#count < 7 && chance.happens(0.25)
          ? chain.parallel(name, branch(0), branch(1))
          : this.#drawLeaf(chain, { name, key, before })
    }
    return chain
  }

  #drawLeaf(chain: Chain, place: Pick<Leaf, 'name' | 'key' | 'before'>): Chain {
    const chance = this.#chance
    const { name, before } = place
    const kind = chance.pick(before.length < 2 ? early : late)
    const ms = kind === 'wait' && chance.happens(0.3) ? 0 : chance.pick([600, 1500, 4000])
    const event = kind === 'wait' ? chance.pick(['paid', 'sent']) : ''
    const refusesOn = ['BUSY', 'DECLINED'].slice(0, this.#count % 3)
    const maxAttempts = kind === 'sleep' || kind === 'wait' ? 0 : chance.integer(1, 3)
    const leaf = { ...place, kind, ms, event, refusesOn, maxAttempts }
    const limit = ms > 0 && { timeoutMs: ms }
    this.leaves.push(leaf)
    if (kind === 'sleep') return chain.sleep(name, ms)
    if (kind === 'wait')
      return chain.waitFor(name, sagaEvent(leaf.event), {
        ...limit,
        isOptional: chance.happens(0.6),
      })
    const run = (seen: Variables, step: Step<unknown>) => (step.uses as Work)(leaf, seen, step)
    return chain.step(name, {
      run,
      ...limit,
      ...(kind === 'compensable' ? { compensate: run } : { kind }),
      maxAttempts,
      refusesOn,
      backoff: { minMs: 200, jitter: 0 },
    })
  }
}

function renameSteps({ start, states }: Flow): Flow {
  const rename = (name: string) => name && `${name}New`
  return {
    start: rename(start),
    states: states.map((one) => ({ ...one, name: rename(one.name), next: rename(one.next) })),
  }
}
