/** The admin API of guard. Rules are changed like any other setting, with `settee config set`. */
import type { ShownBy } from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'
import { ruleKinds, ruleSchemas } from './rules.ts'

const nonNegative = v.pipe(v.number(), v.finite(), v.minValue(0))

/** The call counts of a period that starts at `at`, in ms since the Unix epoch. */
export const Figures = v.object({
  at: v.pipe(v.number(), v.finite()),
  passedCount: nonNegative,
  refusedCount: nonNegative,
  /** Calls that passed, but that a rule in monitor mode would have refused. */
  monitoredCount: nonNegative,
  endedCount: nonNegative,
  errorCount: nonNegative,
  /** Counts only calls that have ended. */
  sumMs: nonNegative,
  /**
   * The last rule that refused a call. If no call was refused, the last rule in monitor mode that
   * would have refused one. `index` was the rule's position in its list at that time.
   */
  rule: v.nullable(v.object({ kind: v.picklist(ruleKinds), index: nonNegative })),
})
export type Figures = ShownBy<typeof Figures>

/** The period that a {@link ResourceRow} sums up, in seconds. */
export const recentSeconds = 10

export const ResourceRow = v.object({
  application: v.string(),
  resource: v.string(),
  ...Figures.entries,
  namespace: v.string(),
  direction: v.picklist(['inbound', 'outbound', 'local']),
  runningCount: nonNegative,
  /** The number of instances on which a circuit breaker of this resource is open. */
  openCount: nonNegative,
})
export type ResourceRow = ShownBy<typeof ResourceRow>

export const RuleCoverage = v.object({
  /** The connected instances that have reported their rules. */
  instanceCount: v.number(),
  /** The rules that are not in force on all of them, each with the ids of a few that lack it. */
  gaps: v.array(
    v.object({
      kind: v.picklist(ruleKinds),
      index: v.number(),
      instanceCount: v.number(),
      sample: v.array(v.string()),
    }),
  ),
})
export type RuleCoverage = ShownBy<typeof RuleCoverage>

/** A name in rules that is no resource of the application. */
export const UnmatchedName = v.object({
  ...v.pick(ResourceRow, ['application', 'namespace', 'resource']).entries,
  /** The most similar resource; empty if none is known. */
  nearest: v.string(),
})
export type UnmatchedName = ShownBy<typeof UnmatchedName>

const applicationFields = {
  application: v.pipe(v.string(), v.description('Name of the application, such as stock.')),
  namespace: v.optional(v.pipe(v.string(), v.description('Environment.')), 'default'),
}

export const guardApi = defineContract('settee.Guard', {
  resources: method({
    http: 'GET /resources',
    summary: 'List the guarded resources, with the calls of all instances in the last ten seconds.',
    request: v.object({}),
    response: v.array(ResourceRow),
  }),
  seconds: method({
    http: 'GET /applications/:application/resources/:resource',
    summary: 'Show the calls of a resource for each second of the last two minutes.',
    request: v.object({
      ...applicationFields,
      resource: v.pipe(
        v.string(),
        v.description('Name of the resource, such as shop.Stock:1.0.deduct.'),
      ),
    }),
    response: v.object({ ...ResourceRow.entries, seconds: v.array(Figures) }),
  }),
  rules: method({
    http: 'GET /applications/:application/rules',
    summary:
      'Show the published rules of an application, or else the rules that it was started with.',
    request: v.object(applicationFields),
    /** `version` is the version of the application's settings. */
    response: v.object({
      version: v.number(),
      /** No rule can be changed during a rollout of settings. */
      isRollingOut: v.boolean(),
      rules: v.object(ruleSchemas),
      ...RuleCoverage.entries,
    }),
  }),
  unmatched: method({
    http: 'GET /unmatched',
    summary: 'List the names in rules that match no resource, so that the rules limit nothing.',
    request: v.object({}),
    response: v.array(UnmatchedName),
  }),
})
