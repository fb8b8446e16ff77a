/** The methods of the admin API for unused groups and topics. */
import { requestFields } from '@settee/boot/internal/api'
import { method } from '@settee/kit/internal/contract'
import * as v from 'valibot'
import { maxCount } from './bulk-api.ts'

const { text, whole, dryRun } = requestFields

export const leftoverMethods = {
  prune: method({
    http: 'POST /families/:family/prune',
    summary: 'Remove the unused groups and topics of a family, with their messages.',
    request: v.object({
      family: text('Name without its changing end, such as cache for cache-42.'),
      idleMs: v.optional(whole('Time without use; by default the retention time.')),
      maxCount,
      dryRun,
    }),
    response: v.object({
      groups: v.array(v.object({ topic: v.string(), group: v.string(), count: v.number() })),
      topics: v.array(v.string()),
    }),
  }),
  dismiss: method({
    http: 'POST /reports/dismiss',
    summary: 'Close the incidents of released groups and expired messages.',
    request: v.object({ maxCount }),
    response: v.object({ count: v.number() }),
  }),
}
