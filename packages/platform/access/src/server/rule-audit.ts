/**
 * Follows which names in the rules match nothing. The observed traffic is lost at a change of leader,
 * so a name that has matched once is recorded in the journal.
 */
import type { AppContext } from '@settee/boot/internal'
import type { AccessAction, AccessResources } from '@settee/kit/internal'
import { sectionOf } from '../core/rule-file.ts'
import type { NamedRuleFile } from '../core/rule-set.ts'
import type { AccessState } from '../core/state.ts'
import type { TrafficTable } from '../core/traffic.ts'
import { listNames, UnusedNames, type RuleName } from '../core/unused-names.ts'
import type { Reports } from './reports.ts'

/** How often the resources of other modules are searched while a name is unused. */
const searchEveryMs = 30_000
/** Of each kind, because the search blocks the main thread. */
const maxSearchedCount = 100_000

interface Search {
  readonly rules: object
  readonly traffic: TrafficTable
  readonly names: readonly RuleName[]
  readonly unused: UnusedNames
  seenRowCount: number
  searchedAt: number
}

/** The modules that know which resources exist. */
export function resourcesOf({ modules }: AppContext): readonly AccessResources[] {
  return modules.flatMap(
    ({ instance }) => (instance as { accessResources?: AccessResources }).accessResources ?? [],
  )
}

export class RuleAudit {
  readonly #ctx: AppContext
  readonly #state: AccessState
  readonly #reports: Reports
  #search: Search | undefined

  constructor(ctx: AppContext, state: AccessState, reports: Reports) {
    this.#ctx = ctx
    this.#state = state
    this.#reports = reports
  }

  /** The names in the stored files that have never matched, and those that have but are not recorded. */
  review(): Record<'unused' | 'unrecorded', readonly RuleName[]> {
    const { policy, settledNames } = this.#state
    const traffic = this.#reports.collectTraffic()
    if (this.#search?.rules !== policy.rules || this.#search.traffic !== traffic)
      this.#search = this.#createSearch([...this.#state.files.values()], traffic)
    const names = this.#search.names.filter(({ id }) => !settledNames.has(id))
    if (names.length > 0) this.#continue(this.#search)
    const { unused } = this.#search
    return {
      unused: names.filter((name) => unused.has(name)),
      unrecorded: names.filter((name) => !unused.has(name)),
    }
  }

  /** For a file that is about to be applied. */
  findUnused(file: NamedRuleFile): readonly RuleName[] {
    const search = this.#createSearch([file], this.#reports.collectTraffic())
    this.#continue(search)
    return search.names.filter((name) => search.unused.has(name))
  }

  /** The resources of the action that the control plane stores, or whose providers are connected. */
  *listExisting(action: AccessAction): Iterable<string> {
    for (const { listNames: list } of resourcesOf(this.#ctx))
      yield* Iterator.from(list[sectionOf[action]]?.() ?? []).take(maxSearchedCount)
  }

  #createSearch(files: readonly NamedRuleFile[], traffic: TrafficTable): Search {
    const { policy, settledNames } = this.#state
    const names = files.flatMap(listNames).filter(({ id }) => !settledNames.has(id))
    const unused = new UnusedNames(names)
    return { rules: policy.rules, traffic, names, unused, seenRowCount: 0, searchedAt: -Infinity }
  }

  #continue(search: Search): void {
    const { unused, traffic } = search
    const { rows } = traffic
    for (const row of rows.slice(search.seenRowCount)) unused.seeAttempt(row)
    search.seenRowCount = rows.length
    for (const { service } of this.#state.tokens.values()) unused.seeCaller(service)
    const now = this.#ctx.clock.monotonic()
    if (now - search.searchedAt < searchEveryMs) return
    search.searchedAt = now
    for (const action of unused.actions)
      for (const name of this.listExisting(action)) unused.seeResource(action, name)
  }
}
