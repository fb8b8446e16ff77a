/** In the main thread: the rate limits and circuit breakers, which all workers share. */
import { checkRules, type WrittenRules } from '@settee/guard/internal'
import type { Guard, GuardEntry, GuardResource } from '@settee/kit/internal'
import type { MeshConfig } from '../config/model.ts'
import type { Outcome } from './messages.ts'

export type Admission = readonly (readonly [GuardResource, GuardEntry])[]

export class SharedRules {
  #guards: readonly Guard[] = []
  #routes: readonly string[] = []
  #configRules: WrittenRules = {}
  readonly #resources = new Map<string, GuardResource[]>()

  apply(config: MeshConfig, guards: readonly Guard[]): void {
    this.#guards = guards
    this.#routes = config.listeners.flatMap(({ routes }) =>
      routes.flatMap(({ name, pathLimits }) => [name, ...(pathLimits?.resources ?? [])]),
    )
    this.#configRules = config.rules ?? {}
    this.#resources.clear()
    for (const route of this.#routes) this.#resourcesOf(route)
  }

  /** Returns the routes that a rule may limit or count, and the request fields that rules read. */
  findLimited(settingRules: WrittenRules): [routes: Set<string>, fields: string[]] {
    const rules = [settingRules, this.#configRules].flatMap((written) =>
      Object.values(checkRules(written)).flat(),
    ) as { resource?: string | null; refResource?: string | null; paramKey?: string | null }[]
    const names = new Set(rules.flatMap(({ resource, refResource }) => [resource, refResource]))
    // A system rule has no resource. A rule may omit a version, which follows a colon.
    const hasSystemRule = rules.some(({ resource }) => !resource)
    const isLimited = (route: string): boolean =>
      hasSystemRule || names.has(route) || (rules.length > 0 && route.includes(':'))
    const fields = new Set(rules.flatMap(({ paramKey }) => paramKey ?? []))
    return [new Set(this.#routes.filter(isLimited)), [...fields]]
  }

  /** An admission must be passed to `end`. */
  enter(route: string, nowMs: number, request: object, caller?: string): Admission | Error {
    const admission: [GuardResource, GuardEntry][] = []
    for (const resource of this.#resourcesOf(route)) {
      const entry = resource.enter(nowMs, request, caller)
      if (entry instanceof Error) return (this.end(admission, nowMs, 'void'), entry)
      admission.push([resource, entry])
    }
    return admission
  }

  end(admission: Admission, nowMs: number, outcome: Outcome): void {
    for (const [resource, entry] of admission) resource.end(nowMs, entry, outcome)
  }

  /** Adds an ended request of a route without rules to the statistics of guard. */
  count(route: string, nowMs: number, durationMs: number, outcome: Outcome): void {
    const admission = this.enter(route, nowMs - durationMs, {})
    if (!(admission instanceof Error)) this.end(admission, nowMs, outcome)
  }

  #resourcesOf(route: string): GuardResource[] {
    const known = this.#resources.get(route)
    if (known !== undefined) return known
    const resources = this.#guards.flatMap((guard) => guard.resource?.(route, 'inbound') ?? [])
    this.#resources.set(route, resources)
    return resources
  }
}
