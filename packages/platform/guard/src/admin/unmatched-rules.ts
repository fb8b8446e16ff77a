/** Finds rules that name no resource of their application, and so protect nothing. */
import type { Incident } from '@settee/boot/internal'
import { editDistance, nearestOf } from '@settee/kit/internal'
import * as v from 'valibot'
import type { UnmatchedName } from '../api.ts'
import { keyOf, type Application, type ApplicationName } from '../core/resource-stats.ts'
import { withoutVersion } from '../core/resource-name.ts'
import { ruleKinds } from '../rules.ts'
import type { ServerState } from '../server/state.ts'
import { pageOf } from './read-model.ts'

/**
 * Local code becomes a resource only at its first call, so an unmatched name that is not an obvious
 * typo raises an incident only after this time.
 */
const incidentAfterMs = 10 * 60_000
const maxTypoDistance = 2
/**
 * The maximum number of unmatched names per application that get a warning or an incident,
 * because searching for
 * the most similar resource name is expensive.
 */
const maxNamesPerApplication = 20

const ResourceReferences = v.object({
  resource: v.nullish(v.string()),
  refResource: v.nullish(v.string()),
  strategy: v.optional(v.unknown()),
})

interface NearestName {
  readonly name: string
  readonly isTypo: boolean
}

/** Returns a warning for each unmatched resource name in newly published rules. */
export function findRuleWarnings(
  { stats, now }: ServerState,
  name: ApplicationName,
  changes: readonly { readonly key: string; readonly after: string | null }[],
): readonly string[] {
  const application = stats.find(name, now())
  if (application === undefined || stats.isFull) return []
  const rules = changes
    .filter(({ key }) => ruleKinds.some((kind) => key === `guard.${kind}`))
    .flatMap(({ after }) => parseList(after))
  return findUnmatchedNames(application, rules)
    .slice(0, maxNamesPerApplication)
    .map((resource) =>
      describeUnmatchedRule(application, resource, findNearest(application, resource)),
    )
}

interface Unmatched extends Omit<UnmatchedName, 'nearest'> {
  readonly since: number
  /** The number of the application's resources when `nearest` was searched; -1 if it never was. */
  resourceCount: number
  nearest?: NearestName | undefined
}

/** Lists the unmatched names of all applications, and remembers when it first saw each. */
export class UnmatchedRules {
  readonly #server: ServerState
  #byId = new Map<string, Unmatched>()

  constructor(server: ServerState) {
    this.#server = server
  }

  list(): readonly UnmatchedName[] {
    return Array.from(
      this.#refresh().values(),
      ({ application, namespace, resource, nearest }) => ({
        application,
        namespace,
        resource,
        nearest: nearest?.name ?? '',
      }),
    )
  }

  incidents(): readonly Omit<Incident, 'module'>[] {
    return [...this.#refresh()].flatMap(([id, unmatched]) => {
      const { application, resource, since, nearest, resourceCount } = unmatched
      const isDue = nearest?.isTypo === true || this.#server.now() - since >= incidentAfterMs
      if (!isDue || resourceCount === -1) return []
      const kind = nearest === undefined ? 'unmatchedRule' : 'misnamedRule'
      const values = { application, resource, nearest: nearest?.name ?? '' }
      const message = describeUnmatchedRule(unmatched, resource, nearest)
      return [{ id, kind, message, values, since, page: pageOf(unmatched) }]
    })
  }

  #refresh(): ReadonlyMap<string, Unmatched> {
    const { stats, now } = this.#server
    const previousById = this.#byId
    this.#byId = new Map()
    // When the statistics are full, some resources are not tracked, so their rules would wrongly
    // appear unmatched.
    for (const reporting of stats.isFull ? [] : stats.applications(now())) {
      const { application, namespace, resources, rules = {} } = reporting
      const names = findUnmatchedNames(reporting, Object.values(rules).flat())
      for (const [index, resource] of names.entries()) {
        const id = `guard:unmatched:${keyOf(reporting)}:${resource}`
        const since = Math.round(now())
        const state = previousById.get(id) ?? {
          application,
          namespace,
          resource,
          since,
          resourceCount: -1,
        }
        this.#byId.set(id, state)
        if (index >= maxNamesPerApplication || state.resourceCount === resources.size) continue
        state.nearest = findNearest(reporting, resource)
        state.resourceCount = resources.size
      }
    }
    return this.#byId
  }
}

function findUnmatchedNames(
  { resources }: Application,
  rules: readonly unknown[],
): readonly string[] {
  const referencedNames = rules.flatMap((rule) => {
    if (!v.is(ResourceReferences, rule)) return []
    return [rule.resource || [], (rule.strategy === 1 && rule.refResource) || []].flat()
  })
  const unmatched = new Set(referencedNames.filter((name) => !resources.has(name)))
  if (unmatched.size > 0)
    for (const name of resources.keys()) unmatched.delete(withoutVersion(name))
  return [...unmatched]
}

function findNearest({ resources }: Application, ruleResource: string): NearestName | undefined {
  const normalize = (name: string): string => withoutVersion(name).toLowerCase()
  const byNormalizedName = new Map(Array.from(resources.keys(), (name) => [normalize(name), name]))
  const normalizedName = normalize(ruleResource)
  const candidates = [...byNormalizedName.keys()]
  // Try a suffix match first, because a name without its package, such as Stock.deduct, has a large
  // edit distance from the full name.
  const suffixMatch = candidates.find((name) => name.endsWith(`.${normalizedName}`))
  const nearest = suffixMatch ?? nearestOf(normalizedName, candidates)
  if (nearest === undefined) return undefined
  const isTypo =
    suffixMatch !== undefined || editDistance(normalizedName, nearest) <= maxTypoDistance
  return { name: byNormalizedName.get(nearest)!, isTypo }
}

function describeUnmatchedRule(
  { application }: ApplicationName,
  resource: string,
  nearest?: NearestName,
): string {
  const remedy =
    nearest === undefined
      ? 'settee guard list shows the resources; local code appears there after its first call'
      : `did you mean "${nearest.name}"?`
  const routeAdvice = /^(?:[A-Z]+ )?\//.test(resource)
    ? ' (a route is a resource from its first request behind setteeFastify, setteeExpress or setteeHono, but never behind httpMiddleware)'
    : ''
  return `the guard rule for "${resource}" matches no resource of "${application}", so it limits nothing; ${remedy}${routeAdvice}`
}

/**
 * Parses a list of rules. Invalid input gives an empty list, because validating the rules is the
 * job of the instances.
 */
function parseList(text: string | null): readonly unknown[] {
  try {
    return [JSON.parse(text ?? '[]') as unknown].flat()
  } catch {
    return []
  }
}
