/** The sets of rules that the control plane keeps, for `settee apply`, proxies and applications. */
import { Applied, requestFields } from '@settee/boot/api'
import { defineContract, method } from '@settee/kit/contract'
import * as v from 'valibot'

const { text, dryRun, ifVersion } = requestFields

const name = text('Name of the rules.')
const rules = v.record(v.string(), v.unknown())

export const shardingApi = defineContract('settee.Sharding', {
  list: method({
    http: 'GET /rules',
    summary: 'The sets of rules that say which rows live on which shard.',
    request: v.object({}),
    response: v.array(
      v.object({
        name: v.string(),
        version: v.number(),
        shardCount: v.number(),
        tableCount: v.number(),
      }),
    ),
  }),
  show: method({
    http: 'GET /rules/:name',
    role: 'service',
    summary: 'A set of rules, as proxies and applications take it at their start.',
    request: v.object({ name }),
    response: v.object({ version: v.number(), rules }),
  }),
  set: method({
    http: 'POST /rules/:name',
    role: 'admin',
    summary: 'Makes or replaces a set of rules, unless that would strand rows.',
    applies: 'sharding',
    request: v.object({
      name,
      values: rules,
      inPlace: v.optional(
        text('Tables that are empty, or have been moved to where their new rule says: a,b.', 8000),
        '',
      ),
      ifVersion,
      dryRun,
    }),
    response: Applied,
  }),
})
