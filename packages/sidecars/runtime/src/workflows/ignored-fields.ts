/** Warns once of each field that an SDK has set and that has no effect. None affects what runs. */
import type { Action } from './messages.ts'

type Start = Pick<NonNullable<Action['detached']>, 'executionId' | 'tags'>

export class IgnoredFields {
  readonly #warn: (message: string) => void
  readonly #reported = new Set<string>()

  constructor(warn: (message: string) => void) {
    this.#warn = warn
  }

  checkStart({ executionId, tags }: Start): void {
    if (executionId) this.#report('the executionId of a start')
    if (tags.length > 0) this.#report('the tags of a start')
  }

  checkAction({ detached, completion }: Action): void {
    if (detached) this.checkStart(detached)
    if (detached?.parentTraceContext) this.#report('the parentTraceContext of a detached start')
    if (completion?.details) this.#report('the details of a completion')
  }

  #report(field: string): void {
    if (!this.#reported.has(field)) this.#warn(`Settee ignores ${field} in Dapr's workflows`)
    this.#reported.add(field)
  }
}
