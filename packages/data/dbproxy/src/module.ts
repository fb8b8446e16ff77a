/**
 * The control plane module for sharding. It stores rule sets and collects the reports of the pools
 * and proxies that use them. It connects to no database.
 */
import { defineModule, type Module } from '@settee/boot/internal'
import * as v from 'valibot'
import { EngineReport, shardingApi } from './api.ts'
import { createHandlers } from './admin/handlers.ts'
import { Reports } from './admin/reports.ts'
import { RuleSets, type RuleSet } from './admin/rule-sets.ts'

/** Lets `settee apply` apply the files `sharding/NAME.json`. */
export const sharding: Module = defineModule({
  name: 'sharding',
  summary: 'Stores the sharding rules, which assign rows to shards.',
  api: shardingApi,
  cli: () => import('./cli.ts'),
  create({ replicate, clock }) {
    const reports = new Reports()
    const sets = new RuleSets()
    const replica = replicate<RuleSet, boolean>(sets)
    return {
      recordOf: ({ dryRun, values: _values, ...request }) => (dryRun === true ? null : request),
      isUnused: () => sets.byName.size === 0 && reports.isEmpty(clock.monotonic()),
      onReport(payload, { id, name: application }) {
        for (const [index, report] of v.parse(v.array(EngineReport), payload).entries()) {
          reports.take(`${id} ${index}`, { application, report, atMs: clock.monotonic() })
        }
      },
      handlers: createHandlers({
        sets,
        reports,
        clock,
        propose: (set) => replica.proposeAsync(set),
      }),
    }
  },
})
