/** The jobs of the simulation, and what each workflow does. */
import type { Chance } from '@settee/sim/chance'
import type { JobOptions } from '../../src/core/options.ts'
import type { Effect } from '../../src/histories/protocol/history.ts'

/** The first letter of an id selects its job. An operator gives `export` and the workflow a limit. */
export const jobs = {
  m: 'mail',
  e: 'export',
  a: 'audit',
  b: 'booking',
  s: 'saga:s@1',
  w: 'workflow:w@1',
} as const

export const limitsInCode: Readonly<Record<string, JobOptions>> = {
  [jobs.a]: { group: 'bank' },
  [jobs.b]: { overlap: 'queue' },
}

export const workflowCount = 5

export function jobOf(id: string): string {
  return jobs[id[0] as keyof typeof jobs]
}

export type Operation = Exclude<Effect, { kind: 'continue' }>

/** The effects of each checkpoint, by generation. A generation ends when all of them have a reply. */
export type Program = readonly (readonly (readonly Operation[])[])[]

export class Programs {
  readonly #chance: Chance
  readonly #programs = new Map<string, Program>()

  constructor(chance: Chance) {
    this.#chance = chance
  }

  of(id: string): Program {
    if (!this.#programs.has(id)) this.#programs.set(id, this.#generate(id))
    return this.#programs.get(id)!
  }

  /** Only the workflows of clients have children. Several of them try to start the same one. */
  #generate(sender: string): Program {
    const chance = this.#chance
    const isChild = !/^w\d+$/.test(sender)
    const targets = [`w${chance.integer(0, workflowCount - 1)}`]
    let count = 0
    const generateOperation = (): Operation => {
      const tag = `${sender} ${++count}`
      const base = { tag, job: jobs.w }
      if (isChild || chance.happens(0.6)) {
        const id = chance.happens(0.5) ? targets.at(-1)! : chance.pick(targets)
        return { kind: 'signal', ...base, id, signalId: tag, text: tag, isAction: false }
      }
      const id = chance.happens(0.3) ? `wc${chance.integer(0, 1)}` : `${sender}c${count}`
      const isDetached = chance.happens(0.2)
      targets.push(id)
      return { kind: 'start', ...base, id, payload: tag, trace: '', isDetached }
    }
    const repeat = <Item>(min: number, max: number, generate: () => Item): Item[] =>
      Array.from({ length: chance.integer(min, max) }, generate)
    if (isChild) return [repeat(0, 1, () => [generateOperation()])]
    const generations = chance.happens(0.25) ? 2 : 1
    return repeat(generations, generations, () =>
      repeat(1, 2, () => repeat(1, 3, generateOperation)),
    )
  }
}
