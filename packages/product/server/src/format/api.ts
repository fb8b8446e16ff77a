/** The admin API of the format version. This file has no Node imports. */
import { requestFields, type ShownBy } from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

const FormatStatus = v.object({
  version: v.number(),
  /** The version that this release gives a new installation. */
  newestVersion: v.number(),
  /** Why the version cannot rise now, one entry for each cause. */
  waitsFor: v.array(v.string()),
  /** The running time until it rises by itself; null if it waits for nodes, or has risen. */
  risesInMs: v.nullable(v.number()),
})
export type FormatStatus = ShownBy<typeof FormatStatus>

export const formatApi = defineContract('settee.Format', {
  list: method({
    http: 'GET /versions',
    summary: 'List the format versions, with the oldest release that opens each.',
    request: v.object({}),
    response: v.array(
      v.object({ version: v.number(), oldestRelease: v.string(), isCurrent: v.boolean() }),
    ),
  }),
  show: method({
    http: 'GET /version',
    summary: 'Show the format version of the stored data, and what its rise waits for.',
    request: v.object({}),
    response: FormatStatus,
  }),
  raise: method({
    http: 'POST /raise',
    role: 'admin',
    summary: 'Raise the format version after an upgrade. You cannot go back afterwards.',
    request: v.object({
      force: requestFields.flag(
        'Do not wait for nodes that are down. They must be upgraded before they start again.',
      ),
    }),
    response: FormatStatus,
  }),
})
