/**
 * Decides whether a history of concurrent operations is linearizable: whether some order of them
 * respects real time and gives the observed outputs on a sequential model.
 */
import { inspect, isDeepStrictEqual } from 'node:util'

export interface Model<State, Input, Output> {
  readonly initial: State
  /** The sequential behaviour. It must not change `state`. Outputs are compared deeply. */
  apply(state: State, input: Input): readonly [next: State, output: Output]
  /** Operations in different partitions are independent, and each starts from `initial`. */
  partitionOf?(input: Input): string
  /** Must differ for states that behave differently. Default: JSON. */
  identify?(state: State): string
  /** True only if an operation with this output changes no state. It shortens the search. */
  isReadOnly?(input: Input, output: Output): boolean
}

/** Leave out an operation that has certainly had no effect. */
export interface Operation<Input, Output> {
  readonly client: string
  readonly input: Input
  /** All times are from one clock, in any unit. Operations whose times touch are concurrent. */
  readonly start: number
  /** Undefined if the outcome is unknown: it takes effect at any time after `start`, or never. */
  readonly response: { readonly end: number; readonly output: Output } | undefined
}

export interface Verdict {
  /** `undecided`: the search has reached its limit. Treat it as a failure. */
  readonly kind: 'linearizable' | 'not-linearizable' | 'undecided'
  /** Empty if the history is linearizable. */
  readonly explanation: string
}

export interface CheckOptions {
  /** The limit of the search in each partition, in calls of `apply`. Default 5,000,000. */
  readonly maxSteps?: number
}

export function checkLinearizability<State, Input, Output>(
  model: Model<State, Input, Output>,
  history: readonly Operation<Input, Output>[],
  { maxSteps = 5_000_000 }: CheckOptions = {},
): Verdict {
  for (const operation of history) {
    if (!(operation.start <= endOf(operation))) {
      throw new RangeError(`an operation ends before it starts: ${describe(operation)}`)
    }
  }
  let verdict: Verdict = { kind: 'linearizable', explanation: '' }
  const partitions = Map.groupBy(history, ({ input }) => model.partitionOf?.(input) ?? '')
  for (const [name, operations] of partitions) {
    const { kind, explanation } = new Search(model, operations).run(maxSteps)
    if (kind === 'linearizable') continue
    verdict = { kind, explanation: `${name === '' ? 'The history' : `"${name}"`} ${explanation}` }
    if (kind === 'not-linearizable') break
  }
  return verdict
}

/** A valid order of some operations. */
interface Prefix<State, Input, Output> {
  readonly state: State
  /** The first answered operation that is not in the order. */
  readonly first: number
  /** Bit `i`: the answered operation `first + i` is in the order. */
  readonly answered: bigint
  readonly answeredCount: number
  /** Bit `i`: the unanswered operation `i` is in the order. */
  readonly unanswered: bigint
  readonly last: Operation<Input, Output> | undefined
  readonly parent: Prefix<State, Input, Output> | undefined
}

const shownCount = 8

/** A depth-first search that extends a prefix by one operation at a time. */
class Search<State, Input, Output> {
  readonly #model: Model<State, Input, Output>
  readonly #answered: readonly Operation<Input, Output>[]
  readonly #unanswered: readonly Operation<Input, Output>[]
  readonly #stack: Prefix<State, Input, Output>[] = []
  /** For a state and a set of answered operations, the unanswered sets that have led to it. */
  readonly #seen = new Map<string, bigint[]>()
  #stepCount = 0

  constructor(model: Model<State, Input, Output>, history: readonly Operation<Input, Output>[]) {
    const sorted = history.toSorted((left, right) => left.start - right.start)
    this.#model = model
    this.#answered = sorted.filter(({ response }) => response !== undefined)
    this.#unanswered = sorted.filter(({ response }) => response === undefined)
  }

  run(maxSteps: number): Verdict {
    let longest: Prefix<State, Input, Output> = {
      state: this.#model.initial,
      first: 0,
      answered: 0n,
      answeredCount: 0,
      unanswered: 0n,
      last: undefined,
      parent: undefined,
    }
    this.#push(longest)
    for (let prefix = this.#stack.pop(); prefix !== undefined; prefix = this.#stack.pop()) {
      if (prefix.first === this.#answered.length) return { kind: 'linearizable', explanation: '' }
      if (prefix.answeredCount > longest.answeredCount) longest = prefix
      if (this.#stepCount >= maxSteps) {
        const explanation = `is undecided after ${maxSteps} steps. ${this.#explain(longest)}`
        return { kind: 'undecided', explanation }
      }
      this.#extend(prefix)
    }
    const explanation = `is not linearizable. ${this.#explain(longest)}`
    return { kind: 'not-linearizable', explanation }
  }

  /** The answered operations that may come next, and the time by which one of them has ended. */
  #findCandidates({ first, answered }: Prefix<State, Input, Output>): [number[], number] {
    const candidates: number[] = []
    let deadline = Infinity
    for (let i = first, bits = answered; i < this.#answered.length; i++, bits >>= 1n) {
      const operation = this.#answered[i]!
      if (operation.start > deadline) break
      if ((bits & 1n) === 1n) continue
      candidates.push(i)
      deadline = Math.min(deadline, endOf(operation))
    }
    return [candidates, deadline]
  }

  #extend(parent: Prefix<State, Input, Output>): void {
    const [candidates, deadline] = this.#findCandidates(parent)
    const longer: Prefix<State, Input, Output>[] = []
    for (const i of candidates) {
      const last = this.#answered[i]!
      const [state, output] = this.#apply(parent.state, last.input)
      if (!isDeepStrictEqual(output, last.response!.output)) continue
      let { first } = parent
      let answered = parent.answered | (1n << BigInt(i - first))
      for (; (answered & 1n) === 1n; answered >>= 1n) first++
      const answeredCount = parent.answeredCount + 1
      const prefix = { ...parent, state, first, answered, answeredCount, last, parent }
      // Any valid order stays valid if this read moves here, so no other choice needs a search.
      if (this.#model.isReadOnly?.(last.input, output) === true) return this.#push(prefix)
      longer.push(prefix)
    }
    for (const [i, last] of this.#unanswered.entries()) {
      if (last.start > deadline) break
      const unanswered = parent.unanswered | (1n << BigInt(i))
      if (unanswered === parent.unanswered) continue
      const [state] = this.#apply(parent.state, last.input)
      if (state !== parent.state) this.#push({ ...parent, state, unanswered, last, parent })
    }
    // The operation that ends first is tried first.
    longer.sort((left, right) => endOf(right.last!) - endOf(left.last!))
    for (const prefix of longer) this.#push(prefix)
  }

  #apply(state: State, input: Input): readonly [State, Output] {
    this.#stepCount++
    return this.#model.apply(state, input)
  }

  /** Skips a prefix if an equal one has used a subset of its unanswered operations. */
  #push(prefix: Prefix<State, Input, Output>): void {
    const { first, answered, unanswered, state } = prefix
    const stateKey = this.#model.identify?.(state) ?? JSON.stringify(state)
    const key = `${first} ${answered.toString(32)} ${stateKey}`
    const sets = this.#seen.get(key) ?? []
    if (sets.some((set) => (set & unanswered) === set)) return
    sets.push(unanswered)
    this.#seen.set(key, sets)
    this.#stack.push(prefix)
  }

  #explain(longest: Prefix<State, Input, Output>): string {
    const order: string[] = []
    for (let at = longest; at.parent !== undefined && order.length < shownCount; at = at.parent) {
      order.unshift(`  ${describe(at.last!)}`)
    }
    const next = this.#findCandidates(longest)[0].map((i) => {
      const operation = this.#answered[i]!
      const [, output] = this.#model.apply(longest.state, operation.input)
      return `  ${describe(operation)}; the model returns ${format(output)}`
    })
    return [
      `The longest valid order has ${longest.answeredCount} of ${this.#answered.length} answered operations, and ends with:`,
      ...order,
      `The state is then ${format(longest.state)}. One of these must be the next answered operation:`,
      ...next,
    ].join('\n')
  }
}

function endOf({ response }: Operation<unknown, unknown>): number {
  return response?.end ?? Infinity
}

function describe({ client, input, start, response }: Operation<unknown, unknown>): string {
  const outcome = response === undefined ? 'has no response' : `returns ${format(response.output)}`
  return `[${start}, ${response?.end ?? '?'}] ${client}: ${format(input)} ${outcome}`
}

function format(value: unknown): string {
  return inspect(value, { breakLength: Infinity, depth: 4 })
}
