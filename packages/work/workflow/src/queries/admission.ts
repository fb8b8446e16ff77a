/** Limits the concurrent queries of each workflow definition, so that a slow one delays no other. */
import { Queue } from '@settee/kit/internal'
import { refuseQuery } from './protocol.ts'

interface AdmissionLimits {
  readonly maxActive: number
  /** Those beyond `maxActive` wait in the order of their arrival. */
  readonly maxOpen: number
}

export class QueryAdmission {
  readonly #limits: AdmissionLimits
  readonly #byName = new Map<string, { openCount: number; readonly waiters: Queue<() => void> }>()

  constructor(limits: AdmissionLimits) {
    this.#limits = limits
  }

  async run<Result>(name: string, work: () => Promise<Result>): Promise<Result> {
    const { maxActive, maxOpen } = this.#limits
    const load = this.#byName.get(name) ?? { openCount: 0, waiters: new Queue<() => void>() }
    if (load.openCount >= maxOpen)
      throw refuseQuery('tooMany', `${maxOpen} queries of workflow "${name}" are open; retry later`)
    this.#byName.set(name, load)
    if (load.openCount++ >= maxActive)
      await new Promise<void>((resolve) => load.waiters.push(resolve))
    try {
      return await work()
    } finally {
      if (--load.openCount === 0) this.#byName.delete(name)
      load.waiters.shift()?.()
    }
  }
}
