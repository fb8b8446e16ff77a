/** Draws nested programs with scopes. Each ends if its scopes stop their losers. */
import type { Chance } from '@settee/sim/chance'

export type Block = readonly Statement[]
export type Statement =
  | { readonly is: 'step' | 'pivot' | 'sleep'; readonly ms: number }
  | { readonly is: 'refuse' | 'endless wait' | 'endless retries' }
  | { readonly is: 'within'; readonly ms: number; readonly body: Block }
  | { readonly is: 'child'; readonly body: Block }
  | { readonly is: 'first' | 'all'; readonly branches: readonly Block[] }

export interface Program {
  readonly body: Block
  /** What stops the whole workflow. */
  readonly stop: 'nothing' | 'cancel' | 'timeout'
}

interface Place {
  readonly depth: number
  readonly isInChild?: boolean
  readonly isInAll?: boolean
}

export function drawProgram(chance: Chance): Program {
  const stop = chance.pick(['nothing', 'nothing', 'cancel', 'timeout'] as const)
  const generator = new Generator(chance, stop !== 'nothing')
  return { stop, body: generator.drawBlock({ depth: 0 }, stop !== 'nothing') }
}

/**
 * It avoids what needs an operator: a failure after a pivot, a second pivot, and a child's pivot
 * that becomes known after its parent was cancelled or its siblings were aborted.
 */
class Generator {
  readonly #chance: Chance
  readonly #isStopped: boolean
  /** The statement that may still occur once. */
  #special: 'pivot' | 'refuse' | undefined

  constructor(chance: Chance, isStopped: boolean) {
    this.#chance = chance
    this.#isStopped = isStopped
    this.#special = chance.pick(['pivot', 'pivot', 'refuse', undefined] as const)
  }

  drawBlock(place: Place, mayBeEndless: boolean): Block {
    const [chance, special] = [this.#chance, this.#special]
    const block = Array.from({ length: chance.integer(1, 2) }, () => this.#draw(place))
    if (!mayBeEndless || special !== this.#special || chance.happens(0.6)) return block
    const endless = { is: chance.pick(['endless wait', 'endless retries'] as const) }
    const isChild = !place.isInChild && chance.happens(0.3)
    return [...block, isChild ? { is: 'child', body: [endless] } : endless]
  }

  #draw(place: Place): Statement {
    const chance = this.#chance
    if (chance.happens(place.depth / 3)) return this.#drawSimple(place)
    const inner = { ...place, depth: place.depth + 1 }
    const is = chance.pick(['within', 'within', 'first', 'first', 'all', 'child'] as const)
    if (is === 'within')
      return { is, ms: chance.pick([100, 700, 2500]), body: this.drawBlock(inner, true) }
    if (is === 'first')
      return { is, branches: [false, true].map((one) => this.drawBlock(inner, one)) }
    if (is === 'all')
      return { is, branches: [0, 1].map(() => this.drawBlock({ ...inner, isInAll: true }, false)) }
    if (place.isInChild) return this.#drawSimple(place)
    return { is, body: this.drawBlock({ ...inner, isInChild: true }, false) }
  }

  #drawSimple({ isInChild, isInAll }: Place): Statement {
    const [chance, is] = [this.#chance, this.#special]
    const ms = chance.pick([50, 400, 1600])
    const isAllowed = is !== 'pivot' || !isInChild || !(isInAll || this.#isStopped)
    if (is === undefined || !isAllowed || chance.happens(0.75))
      return { is: chance.pick(['step', 'step', 'sleep'] as const), ms }
    this.#special = undefined
    return is === 'pivot' ? { is, ms } : { is }
  }
}
