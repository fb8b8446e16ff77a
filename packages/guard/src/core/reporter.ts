/** What an instance has to tell the control plane, and what it takes from the answer. */
import type { Rules } from '../rules.ts'
import type { Answer, Report } from '../server/report.ts'
import { openBreakersOf } from './breaker.ts'
import type { Second } from './figures.ts'
import { leaseMs, type Demand } from './quotas.ts'
import type { Resource } from './resource.ts'
import type { Resources } from './resources.ts'

/** So often everything is told, also what is idle: then whatever was lost has healed. */
export const wholeEveryMs = 30_000

export class Reporter {
  readonly #resources: Resources
  #wholeMs = -Infinity
  #toldRules: Rules | undefined

  constructor(resources: Resources) {
    this.#resources = resources
  }

  report(nowMs: number, rules: Rules): Report | undefined {
    const isWhole = rules !== this.#toldRules || nowMs - this.#wholeMs >= wholeEveryMs
    const resources = [...this.#resources.byName.values()].flatMap((resource) => {
      const { name, direction, runningCount } = resource
      const seconds = resource.takeSeconds(nowMs)
      const openSinceMs = openBreakersOf(resource)[0]?.sinceMs
      const demand = demandOf(resource, seconds.at(-1), nowMs)
      const isIdle = seconds.length + runningCount === 0 && (openSinceMs ?? demand) === undefined
      if (direction === undefined || (isIdle && !isWhole)) return []
      return [{ name, direction, runningCount, seconds, openSinceMs, demand }]
    })
    if (resources.length === 0) return undefined
    if (!isWhole) return { nowMs, resources }
    this.#wholeMs = nowMs
    this.#toldRules = rules
    return { nowMs, resources, rules }
  }

  onAnswer({ askedMs, wantsWhole, quotas }: Answer): void {
    if (wantsWhole) this.#toldRules = undefined
    for (const { name, ...quota } of quotas) {
      const resource = this.#resources.byName.get(name)
      if (resource !== undefined) resource.lease = { ...quota, untilMs: askedMs + leaseMs }
    }
  }
}

function demandOf(
  { rules, lease }: Resource,
  last: Second | undefined,
  nowMs: number,
): Demand | undefined {
  for (const { rule } of rules) {
    if (!('strategy' in rule) || !rule.clusterMode) continue
    return {
      count: rule.count,
      isTotal: rule.clusterConfig?.thresholdType === 1,
      // One more, so that an instance with few calls need not refuse its next.
      wanted: 1 + (last === undefined ? 0 : last.passedCount + last.refusedCount),
      held: lease !== undefined && nowMs < lease.untilMs ? lease.rate : 0,
    }
  }
  return undefined
}
