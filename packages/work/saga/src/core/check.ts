/**
 * Finds unsafe sagas before they run. On every path, a safe saga debits before it credits and has
 * its steps in this order (Garcia-Molina and Salem, "Sagas"; the three kinds are from Richardson,
 * "Microservices Patterns", 4.3):
 *
 *     compensable steps ─► at most one pivot ─► retriable steps
 *
 * Paths are never enumerated: every check is a reachability query.
 */
import { editDistance } from '@settee/kit/internal'
import { rules, type Finding, type Rule } from './findings.ts'
import type { Outline } from './graph.ts'
import { exitsOf, areInParallelBranches, Paths, type StateNode } from './paths.ts'

export type { Finding } from './findings.ts'

/** Returns the findings for `saga.graph`, in the order of the definition. Runs no step. */
export function checkSaga(outline: Outline): Finding[] {
  const checker = new Checker(outline)
  return checker.paths.all.flatMap((node) => [...checker.at(node)])
}

class Checker {
  readonly paths: Paths
  readonly #outline: Outline
  /**
   * The reachable states, except those in loops and called machines, which have their own
   * variables.
   */
  readonly #topLevelNodes: readonly StateNode[]
  readonly #fallibleNodes: readonly StateNode[]

  constructor(outline: Outline) {
    this.#outline = outline
    this.paths = new Paths(outline)
    this.#topLevelNodes = this.paths.reached.filter(({ outerScope }) => outerScope === undefined)
    this.#fallibleNodes = this.paths.reached.filter((one) => this.#mayFail(one))
  }

  *at(node: StateNode): Generator<Finding> {
    const { state, outerScope } = node
    const isReached = this.paths.reached.includes(node)
    if (isReached) yield* [...this.#checkStepOrder(node), ...this.#checkMoneyOrder(node)]
    if (outerScope !== undefined) return
    if (!isReached) return yield buildFinding('unreachable', node)
    for (const variable of new Set(readsOf(node))) yield* this.#checkVariable(node, variable)
    if (state.type === 'choice' && !state.hasDefault) yield buildFinding('no-default', node)
    yield* this.#checkCycle(node)
  }

  *#checkStepOrder(node: StateNode): Generator<Finding> {
    const pivot = this.paths.reached.find(
      (one) => one.kind === 'pivot' && this.#mayBePendingAfter(one, node),
    )
    if (pivot !== undefined) {
      if (node.kind === 'compensable')
        yield this.#buildOrderFinding('compensable-after-pivot', node, pivot)
      if (node.kind === 'pivot') yield this.#buildOrderFinding('second-pivot', node, pivot)
      // Steps that may fail after the pivot are reported in the pivot's findings, so do not report
      // them again here.
      if (!areInParallelBranches(pivot, node)) return
    }
    if (!isIrreversible(node)) return
    const isReportedElsewhere = ({ kind }: StateNode) =>
      node.kind === 'pivot' && (kind === 'pivot' || kind === 'compensable')
    const lastFallible = this.#fallibleNodes.findLast(
      (one) => this.#mayBePendingAfter(node, one) && !isReportedElsewhere(one),
    )
    if (lastFallible !== undefined)
      yield this.#buildOrderFinding('no-compensation', node, lastFallible)
  }

  /**
   * Whether the state can fail permanently. A query or retriable step counts only if its failure
   * triggers a compensation.
   */
  #mayFail(node: StateNode): boolean {
    const { state, kind, enclosingBranches } = node
    if (state.type === 'wait') return state.timeoutMs > 0 && !state.isOptional
    if (kind === undefined) return false
    if (kind === 'compensable' || kind === 'pivot') return true
    if (kind === 'update' && this.#outline.recover === 'compensate') return true
    const catchers = [node, ...enclosingBranches.map(([scope]) => scope)]
    return this.paths.reached.some(
      (to) => to.state.type === 'compensate' && catchers.some((one) => this.paths.failsTo(one, to)),
    )
  }

  *#checkMoneyOrder(node: StateNode): Generator<Finding> {
    if (moneyOf(node) !== 'credit') return
    const lateDebit = this.#findLateDebit(node)
    if (lateDebit !== undefined)
      return yield this.#buildOrderFinding('credit-before-debit', node, lateDebit)
    const debits = this.#stepsThatMove('debit').filter((one) => this.paths.leadsTo(one, node))
    if (debits.length > 0 && !this.paths.isAlwaysAfter(node, debits))
      yield buildFinding('credit-without-debit', node, { other: debits[0]!.name })
  }

  /**
   * Finds a debit that belongs to this credit but may run after it. Definitions do not say which
   * debit belongs to which credit. A later debit is therefore assumed to belong to this credit in
   * two cases: if no debit is certain to run before the credit, or if the earlier debits already
   * have their own credits and no credit follows the later debit.
   */
  #findLateDebit(credit: StateNode): StateNode | undefined {
    const { paths } = this
    const [debits, credits] = [this.#stepsThatMove('debit'), this.#stepsThatMove('credit')]
    const lateDebits = debits.filter((one) => this.#mayBePendingAfter(credit, one))
    if (!paths.isAlwaysAfter(credit, debits)) return lateDebits[0]
    const count = (nodes: StateNode[]) => nodes.filter((one) => paths.isBefore(one, credit)).length
    if (count(debits) > count(credits)) return undefined
    return lateDebits.find((debit) => !credits.some((one) => paths.isBefore(debit, one)))
  }

  #stepsThatMove(money: 'debit' | 'credit'): StateNode[] {
    return this.paths.reached.filter((one) => moneyOf(one) === money)
  }

  *#checkVariable(node: StateNode, variable: string): Generator<Finding> {
    const { inputs } = this.#outline
    const { reads, mayLack } = node.state
    const isWrittenByUndo = ({ state }: StateNode) =>
      'undo' in state && state.undo.writes?.includes(variable)
    if (inputs?.includes(variable) || this.#topLevelNodes.some(isWrittenByUndo)) return
    const writers = this.#topLevelNodes.filter(({ state }) => state.writes?.includes(variable))
    // A compensation sees every variable written so far, and must handle missing variables.
    if (!reads?.includes(variable) && writers.length > 0) return
    // If the inputs are not declared, a variable that its first writer also reads may be an input.
    if (inputs === undefined && writers[0]?.state.reads?.includes(variable)) return
    const earlierWriter = writers.find((one) => this.paths.leadsTo(one, node))
    if (earlierWriter === undefined) yield* this.#checkUnwrittenVariable(node, variable, writers[0])
    else if (!mayLack?.includes(variable) && !this.paths.isAlwaysAfter(node, writers))
      yield buildFinding('not-always-written', node, { variable, other: earlierWriter.name })
  }

  *#checkUnwrittenVariable(
    node: StateNode,
    variable: string,
    writer: StateNode | undefined,
  ): Generator<Finding> {
    if (this.#outline.inputs !== undefined)
      return yield buildFinding('never-written', node, { variable })
    if (writer !== undefined)
      return yield buildFinding('written-later', node, { variable, other: writer.name })
    const readVariables = new Set(this.#topLevelNodes.flatMap(readsOf))
    const unreadVariables = this.#topLevelNodes
      .filter((one) => this.paths.isBefore(one, node))
      .flatMap(({ state }) => state.writes ?? [])
      .filter((name) => !readVariables.has(name))
    // Ignore short names and names with digits, because they often differ by one character on
    // purpose.
    const output = unreadVariables.find(
      (name) => /^\D{5,}$/.test(name) && editDistance(variable, name) === 1,
    )
    if (output !== undefined) yield buildFinding('misspelt', node, { variable, output })
  }

  /**
   * Reports a cycle that has no exit, or in which no state can change the outcome of the next
   * iteration.
   */
  *#checkCycle(node: StateNode): Generator<Finding> {
    const { paths } = this
    const cycle = this.#topLevelNodes.filter(
      (one) => paths.leadsTo(node, one) && paths.leadsTo(one, node),
    )
    if (cycle[0] !== node) return
    const hasExit = cycle.flatMap(exitsOf).some((successor) => !paths.leadsTo(successor, node))
    const canChangeOutcome = cycle.some(
      (one) =>
        one.catches.length > 0 ||
        (one.state.type === 'choice' && cycle.some((other) => writesInputOf(other, one))),
    )
    if (!hasExit || !canChangeOutcome)
      yield buildFinding('endless-loop', node, { states: cycle.map(({ name }) => name).join(', ') })
  }

  /**
   * Whether `second` may still be undecided after `first` has taken effect. A transition back to a
   * step counts as a retry of that step.
   */
  #mayBePendingAfter(first: StateNode, second: StateNode): boolean {
    if (first === second)
      return first.enclosingBranches.some(([{ state }]) => state.type === 'loop')
    return this.paths.isBefore(first, second) || areInParallelBranches(first, second)
  }

  #buildOrderFinding(rule: Rule, node: StateNode, other: StateNode): Finding {
    const betterOrder =
      node === other ? [] : this.#sortSafely(this.#stepsOnPathThrough(node, other))
    return { ...buildFinding(rule, node, { other: other.name }), betterOrder }
  }

  #stepsOnPathThrough(...pathNodes: StateNode[]): StateNode[] {
    const steps = this.paths.reached.filter(isStep)
    for (const step of steps)
      if (
        pathNodes.every(
          (one) => this.#mayBePendingAfter(one, step) || this.#mayBePendingAfter(step, one),
        )
      )
        pathNodes.push(step)
    return steps.filter((one) => pathNodes.includes(one))
  }

  /**
   * A topological sort that keeps the original order where possible: it moves a step only to place
   * it before a step that depends on it. Returns an empty list if the dependencies form a cycle.
   */
  #sortSafely(steps: readonly StateNode[]): string[] {
    const [visited, sorted] = [new Set<StateNode>(), new Set<StateNode>()]
    const add = (step: StateNode): boolean => {
      if (visited.has(step)) return sorted.has(step)
      visited.add(step)
      const debit = moneyOf(step) === 'credit' && this.#findLateDebit(step)
      const dependencies = steps.filter(
        (one) => one === debit || (one !== step && this.#dependsOn(step, one)),
      )
      return dependencies.every(add) && sorted.add(step).has(step)
    }
    return steps.every(add) ? [...sorted].map(({ name }) => name) : []
  }

  #dependsOn(step: StateNode, first: StateNode): boolean {
    if (isIrreversible(step) && this.#fallibleNodes.includes(first)) return true
    if (!this.paths.isBefore(first, step)) return false
    const [outer, outerFirst] = [step.outerScope ?? step, first.outerScope ?? first]
    return (
      // A choice, wait or sleep must stay in front of the steps that it guards.
      first.kind === undefined ||
      outer === outerFirst ||
      writesInputOf(outerFirst, outer) ||
      writesInputOf(outer, outerFirst) ||
      (moneyOf(first) === 'debit' && moneyOf(step) === 'credit')
    )
  }
}

function buildFinding(rule: Rule, node: StateNode, extraValues: Finding['values'] = {}): Finding {
  const [severity, pattern] = rules[rule]
  const { name, position = '' } = (node.outerScope ?? node).state
  const values: Finding['values'] = { state: node.name, ...extraValues }
  const message = pattern.replaceAll(/\{(\w+)\}/g, (_, key: string) => values[key]!)
  return {
    rule,
    severity,
    state: name,
    position,
    message,
    values,
    betterOrder: [],
  }
}

/**
 * Whether the state is listed in a suggested order. A choice that only decides whether the saga
 * fails is not listed, because it moves together with the step before it.
 */
function isStep({ state, successors }: StateNode): boolean {
  if (state.type !== 'choice') return ['task', 'wait', 'sleep'].includes(state.type)
  const types = successors.map((successor: Partial<StateNode>) => successor.state?.type)
  return types.filter((type) => type !== 'fail' && type !== 'compensate').length > 1
}

function isIrreversible({ kind }: StateNode): boolean {
  return kind === 'pivot' || kind === 'retriable' || kind === 'update'
}

function moneyOf({ state }: StateNode): string | undefined {
  return 'money' in state ? state.money : undefined
}

function readsOf({ state }: StateNode): string[] {
  return [...(state.reads ?? []), ...(('undo' in state && state.undo.reads) || [])]
}

function writesInputOf(
  { state: { writes = [] } }: StateNode,
  { state: { reads = [] } }: StateNode,
): boolean {
  return reads.some((name) => writes.includes(name))
}
