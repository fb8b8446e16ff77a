/**
 * Finds the handles: objects with methods that Settee makes and that a program passes back, such as
 * the context. A handle may gain a required member. Any other input may not, because a program
 * builds it.
 */
import type { Type } from 'typescript/sync'
import type { TypeReader } from './type-reader.ts'

/** Settee returns objects of these types too, but the manual tells programs to write their own. */
const writtenByPrograms = /(Options|Definition)$|^(Module|Part|Clock|Logger|StateMachine)$/

export class Handles {
  readonly #types: TypeReader
  /** Today's outputs, by the origin of the released output that they replace. */
  readonly #successors = new Map<string, Set<Type>>()
  #isComplete = false

  constructor(types: TypeReader) {
    this.#types = types
  }

  noteOutput(released: Type, current: Type): void {
    if (this.#isComplete) return
    const origin = this.#types.originOf(released)
    const successors = this.#successors.get(origin) ?? new Set()
    this.#successors.set(origin, successors.add(current))
  }

  /** Ends the search. Before that, no type counts as a handle. */
  complete(): void {
    this.#isComplete = true
  }

  isHandle(released: Type): boolean {
    const types = this.#types
    if (!this.#isComplete || !this.#successors.has(types.originOf(released))) return false
    return types.hasBehavior(released) && !writtenByPrograms.test(types.nameOf(released))
  }

  /** Whether `released` is a handle, and what today's code makes in its place is a `current`. */
  isSuccessor(released: Type, current: Type): boolean {
    if (!this.isHandle(released)) return false
    const types = this.#types
    const successors = [...this.#successors.get(types.originOf(released))!]
    return (
      successors.some((one) => types.originOf(one) === types.originOf(current)) ||
      successors.some((one) => types.checker.isTypeAssignableTo(one, current))
    )
  }
}
