/**
 * Decides what happens next to a scope of `flow.within` or `flow.first`.
 *
 *     a branch ends, or the deadline comes ─► `abort` ─ the losers are idle ─► `undo` ─► `end`
 *
 * A branch with a pivot is never aborted or compensated, and wins over one without.
 */
import { undoSuffix } from '@settee/durable/internal/text'
import type { Agenda } from './agenda.ts'
import type { Entry } from './entries.ts'
import type { Operation } from './operation.ts'
import type { Branch, BranchEnding, Scope } from './scope-tree.ts'
import type { Steps } from './steps.ts'

export class Scopes {
  readonly #agenda: Agenda
  readonly #steps: Steps
  readonly #changed = new Set<Scope>()
  readonly #timed = new WeakSet<Scope>()
  /** The steps that each scope has yet to compensate, the next one last. */
  readonly #compensations = new Map<Scope, Operation[]>()
  /** The steps whose compensation has begun. */
  readonly compensating = new Set<Operation>()

  constructor(agenda: Agenda, steps: Steps) {
    this.#agenda = agenda
    this.#steps = steps
  }

  /** Schedules the scopes around an operation, and the operation itself if it is a scope. */
  touch(operation: Operation): void {
    const tree = this.#agenda.host.history.scopes!
    if (operation.begin.kind === 'scope') this.#changed.add(tree.get(operation.key)!)
    for (const { scope } of tree.branchesOf(operation)) this.#changed.add(scope)
  }

  onEntry(entry: Entry): void {
    const { history } = this.#agenda.host
    if (entry.is !== 'end' && entry.is !== 'outcome' && entry.is !== 'abort') return
    const operation = history.operations.get(entry.key)
    if (operation !== undefined) this.touch(operation)
    if (entry.is !== 'abort') return
    for (const name of entry.branches)
      for (const member of history.scopes!.get(entry.key)!.branches.get(name)!.open)
        this.#agenda.changed.push(member)
  }

  /** Advances one scope. Returns false if none has changed. */
  decide(): boolean {
    const { host } = this.#agenda
    for (const key of host.takeChangedScopes()) {
      const scope = host.history.scopes!.get(key)
      if (scope !== undefined) this.#changed.add(scope)
    }
    const [scope] = this.#changed
    if (scope === undefined) return false
    this.#changed.delete(scope)
    if (!host.history.open.has(scope.operation)) return true
    if (scope.undo !== undefined) this.#compensate(scope, scope.undo.winner)
    else if (!host.isBlocked) this.#advance(scope)
    return true
  }

  #advance(scope: Scope): void {
    const { host } = this.#agenda
    const { key, isCancelled } = scope.operation
    const endings = host.listEndedBranches(key)
    const branches = [...scope.branches.values()]
    const isStopped = isCancelled || host.history.close !== undefined
    if (!isStopped) {
      if (endings.length === 0 && !this.#isDue(scope)) return
      const leader = endings[0]?.isInterrupted === false ? endings[0].name : undefined
      const losers = branches
        .filter(({ name, abortPosition }) => name !== leader && abortPosition === undefined)
        .filter((one) => !this.#hasPivot(one))
      if (losers.length > 0)
        return host.add({ is: 'abort', key, branches: losers.map((one) => one.name) })
    }
    const isOver = (branch: Branch): boolean =>
      isStopped || (branch.abortPosition !== undefined && !this.#hasPivot(branch))
        ? this.#isIdle(branch)
        : endings.some(({ name }) => name === branch.name)
    if (branches.every(isOver)) this.#conclude(scope, endings)
  }

  #conclude(scope: Scope, endings: readonly BranchEnding[]): void {
    const { key, isCancelled, isAborted } = scope.operation
    // The cancelled workflow compensates all its steps, in one order.
    if (isCancelled && !isAborted) return this.#end(scope, undefined)
    const { name: winner } =
      endings.find(({ name }) => this.#hasPivot(scope.branches.get(name)!)) ??
      endings.find(({ isInterrupted }) => !isInterrupted) ??
      {}
    if (this.#listCompensations(scope, winner).length > 0)
      this.#agenda.host.add({ is: 'undo', key, winner })
    this.#compensate(scope, winner)
  }

  #compensate(scope: Scope, winner: string | undefined): void {
    const left = this.#compensations.get(scope) ?? this.#listCompensations(scope, winner)
    this.#compensations.set(scope, left)
    for (let step = left.at(-1); step !== undefined; step = left.at(-1)) {
      this.compensating.add(step)
      if (!this.#steps.compensate(step)) return
      this.compensating.delete(left.pop()!)
    }
    this.#compensations.delete(scope)
    if (!this.#agenda.host.isBlocked) this.#end(scope, winner)
  }

  #end({ operation: { key, isCancelled, isAborted } }: Scope, winner: string | undefined): void {
    const { host } = this.#agenda
    const ending = host.listEndedBranches(key).find(({ name }) => name === winner)
    if (isCancelled && !(isAborted && ending))
      host.add({ is: 'end', key, status: 'cancelled', winner })
    else
      host.add({
        is: 'end',
        key,
        status: ending?.hasFailed === false ? 'succeeded' : 'failed',
        winner,
      })
  }

  #listCompensations({ branches }: Scope, winner: string | undefined): Operation[] {
    return [...branches.values()]
      .filter((branch) => branch.name !== winner && !this.#hasPivot(branch))
      .flatMap(({ members }) => [...members])
      .filter((member) => member.end !== undefined && this.#steps.needsCompensation(member))
      .toSorted((one, other) => one.entryIndex - other.entryIndex)
  }

  #isDue(scope: Scope): boolean {
    if (scope.until === undefined) return false
    if (this.#timed.has(scope)) return scope.until <= this.#agenda.firedUntil
    this.#timed.add(scope)
    return this.#agenda.isDue(scope.operation, scope.until)
  }

  /** A child that is part of the clean-up cannot prevent the abort. */
  #hasPivot({ members, abortPosition = Infinity }: Branch): boolean {
    const { pivots } = this.#agenda.host.history
    const candidates = pivots.size < members.size ? pivots.values() : members.values()
    return candidates.some(
      (one) => members.has(one) && pivots.has(one.key) && one.position < abortPosition,
    )
  }

  /** What has lost a race within a clean-up would never end. */
  #isIdle({ open }: Branch): boolean {
    const { host } = this.#agenda
    return open.values().every((member) => {
      const { key, isCancelled, begin } = member
      if (!host.history.open.has(member)) return true
      const isBusy = host.running.has(key) || host.running.has(key + undoSuffix)
      return !isCancelled && !isBusy && begin.kind !== 'scope' && host.isDormant(member)
    })
  }
}
