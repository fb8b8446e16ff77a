/** What guard shows to people. Rules are changed like all settings: `settee config set`. */
import type { ShownBy } from '@settee/boot/api'
import { defineContract, method } from '@settee/kit/contract'
import * as v from 'valibot'
import { ruleKinds, ruleSchemas } from './rules.ts'

const amount = v.pipe(v.number(), v.finite(), v.minValue(0))

/** What has happened from `at` on, in ms since the Unix epoch. */
export const Figures = v.object({
  at: v.pipe(v.number(), v.finite()),
  passedCount: amount,
  refusedCount: amount,
  /** Passed, but a rule in monitor mode would have refused them. */
  monitoredCount: amount,
  endedCount: amount,
  errorCount: amount,
  /** Of those that have ended. */
  sumMs: amount,
  /** The last that has refused, or else would have; by the place that it had in its setting. */
  rule: v.nullable(v.object({ kind: v.picklist(ruleKinds), index: amount })),
})
export type Figures = ShownBy<typeof Figures>

/** The time over which a {@link ResourceRow} is summed. */
export const recentSeconds = 10

export const ResourceRow = v.object({
  application: v.string(),
  resource: v.string(),
  ...Figures.entries,
  namespace: v.string(),
  direction: v.picklist(['inbound', 'outbound', 'local']),
  runningCount: amount,
  /** Instances on which a circuit breaker of it is open. */
  openCount: amount,
})
export type ResourceRow = ShownBy<typeof ResourceRow>

const ofApplication = {
  application: v.pipe(v.string(), v.description('Its name, such as stock.')),
  namespace: v.optional(v.pipe(v.string(), v.description('Environment.')), 'default'),
}

export const guardApi = defineContract('settee.Guard', {
  resources: method({
    http: 'GET /resources',
    summary: 'What is guarded, with the calls of all instances in the last ten seconds.',
    request: v.object({}),
    response: v.array(ResourceRow),
  }),
  seconds: method({
    http: 'GET /applications/:application/resources/:resource',
    summary: 'The last two minutes of a resource, second by second.',
    request: v.object({
      ...ofApplication,
      resource: v.pipe(v.string(), v.description('Such as shop.Stock:1.0.deduct.')),
    }),
    response: v.object({ ...ResourceRow.entries, seconds: v.array(Figures) }),
  }),
  rules: method({
    http: 'GET /applications/:application/rules',
    summary: 'The rules that are released, or else those that the application was started with.',
    request: v.object(ofApplication),
    /** `version` is that of its settings. */
    response: v.object({ version: v.number(), rules: v.object(ruleSchemas) }),
  }),
})
