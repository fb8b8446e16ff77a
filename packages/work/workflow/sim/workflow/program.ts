/** Generates the programs of workflows, as trees that interpreter.ts runs. */
import type { Chance } from '@settee/sim/chance'

export type Block = readonly Statement[]

export interface StepStatement {
  readonly kind: 'step'
  readonly name: string
  readonly role: 'plain' | 'compensable' | 'pivot'
  /** `raced`: against a short sleep. `forgotten`: without an `await`. */
  readonly usage: 'awaited' | 'raced' | 'forgotten'
  readonly maxAttempts: number
  readonly timeoutMs: number
}

export type Operation =
  | StepStatement
  | { readonly kind: 'sleep' | 'sleepUntil'; readonly durationMs: number }
  /** `timeoutMs` is 0 for a wait without a limit. */
  | { readonly kind: 'wait'; readonly events: readonly string[]; readonly timeoutMs: number }
  /** A native race of a wait and a sleep. */
  | {
      readonly kind: 'racedWait'
      readonly events: readonly [string]
      readonly timeoutMs: number
      readonly isNested: boolean
    }
  | { readonly kind: 'child' | 'start'; readonly target: string; readonly hasOwnId: boolean }
  /** `target` is the index of a workflow that the application starts. */
  | { readonly kind: 'signal'; readonly target: number; readonly event: string }

export type Statement =
  | Operation
  | { readonly kind: 'all' | 'race'; readonly blocks: readonly Block[] }
  /** `if` depends on `flow.random` and on all outcomes so far. `patch` has the new block first. */
  | { readonly kind: 'if' | 'patch'; readonly blocks: readonly [Block, Block] }
  | { readonly kind: 'catch' | 'finally' | 'cleanUp'; readonly blocks: readonly [Block, Block] }
  | { readonly kind: 'loop'; readonly count: number; readonly body: Block }
  | { readonly kind: 'refuse' }

export interface Program {
  readonly name: string
  readonly version: number
  readonly body: Block
  /** How often the workflow continues as new. */
  readonly continueCount: number
}

export const eventNames = ['paid', 'sent'] as const
/** The number of workflows that the application starts in one seed. */
export const rootCount = 4
/** There are few names, so that the engine must tell steps apart by their counters. */
const stepNames = ['charge', 'reserve', 'notify']
const maxDepth = 2

/** @param children the names of the workflows that this one may start. */
export function drawProgram(
  chance: Chance,
  name: string,
  version: number,
  children: readonly string[],
): Program {
  const generator = new Generator(chance, children)
  const isLeaf = children.length === 0
  const body = generator.drawBlock(isLeaf ? 1 : 0, isLeaf ? 3 : 5)
  return { name, version, body, continueCount: chance.happens(0.25) ? 1 : 0 }
}

/** The most runs that one workflow of this name can have, with its generations and descendants. */
export function countRuns(programs: readonly Program[], name: string): number {
  const countIn = (block: Block): number => block.reduce((sum, one) => sum + countOf(one), 0)
  const countOf = (statement: Statement): number => {
    if (statement.kind === 'loop') return statement.count * countIn(statement.body)
    if (statement.kind === 'child' || statement.kind === 'start')
      return countRuns(programs, statement.target)
    return 'blocks' in statement ? countIn(statement.blocks.flat()) : 0
  }
  const versions = programs.filter((program) => program.name === name)
  return Math.max(...versions.map((one) => (one.continueCount + 1) * (1 + countIn(one.body))))
}

class Generator {
  readonly #chance: Chance
  readonly #children: readonly string[]
  readonly #hasPivots: boolean
  /** Loops and generations multiply the children, so a program starts them in few places. */
  #childCount = 0

  constructor(chance: Chance, children: readonly string[]) {
    this.#chance = chance
    this.#children = children
    this.#hasPivots = chance.happens(0.3)
  }

  drawBlock(depth: number, maxLength = 2): Block {
    const chance = this.#chance
    const length = chance.integer(Math.ceil(maxLength / 2), maxLength)
    return Array.from({ length }, () =>
      depth < maxDepth && chance.happens(depth === 0 ? 0.5 : 0.2)
        ? this.#drawCompound(depth + 1)
        : this.#drawSimple(depth),
    )
  }

  #drawCompound(depth: number): Statement {
    const chance = this.#chance
    // prettier-ignore
    const kind = chance.pick(['all', 'all', 'race', 'if', 'patch', 'catch', 'catch', 'finally', 'cleanUp', 'loop', 'loop'] as const)
    if (kind === 'loop') return { kind, count: chance.integer(2, 3), body: this.drawBlock(depth) }
    // The earlier code notices that a workflow has taken a patch only by a different operation.
    const added =
      kind === 'patch' ? [{ ...this.#drawStep(), name: 'screen', role: 'plain' as const }] : []
    return { kind, blocks: [[...added, ...this.drawBlock(depth)], this.drawBlock(depth)] }
  }

  #drawSimple(depth: number): Statement {
    const chance = this.#chance
    const durationMs = chance.pick([1, 200, 1500, 4000])
    const event = chance.pick(eventNames)
    if (this.#childCount < this.#children.length && chance.happens(0.15)) {
      this.#childCount++
      const kind = chance.happens(0.8) ? 'child' : 'start'
      return { kind, target: chance.pick(this.#children), hasOwnId: chance.happens(0.5) }
    }
    if (chance.happens(0.55)) return this.#drawStep()
    if (depth > 0 && chance.happens(0.08)) return { kind: 'refuse' }
    const kind = chance.pick(['sleep', 'wait', 'wait', 'racedWait', 'signal'] as const)
    if (kind === 'sleep') return { kind: chance.happens(0.7) ? kind : 'sleepUntil', durationMs }
    if (kind === 'racedWait')
      return { kind, events: [event], timeoutMs: durationMs, isNested: chance.happens(0.5) }
    if (kind === 'signal') return { kind, target: chance.integer(0, rootCount - 1), event }
    const events = chance.happens(0.3) ? eventNames : [event]
    return { kind, events, timeoutMs: chance.pick([0, durationMs]) }
  }

  #drawStep(): StepStatement {
    const chance = this.#chance
    const isPivot = this.#hasPivots && chance.happens(0.2)
    return {
      kind: 'step',
      name: chance.pick(stepNames),
      role: isPivot ? 'pivot' : chance.pick(['plain', 'compensable', 'compensable'] as const),
      usage: chance.happens(0.85) ? 'awaited' : chance.pick(['raced', 'forgotten'] as const),
      maxAttempts: chance.pick([1, 2, 4]),
      timeoutMs: chance.pick([1000, 3000]),
    }
  }
}
