/**
 * The guard module of the control plane. It shows the statistics that instances report, and grants
 * quotas for cluster-wide limits.
 */
import { defineModule, type AppContext, type Module } from '@settee/boot/internal'
import type { ConfigSchema } from '@settee/kit/internal'
import * as v from 'valibot'
import { createHandlers, findOpenBreakers } from '../admin/read-model.ts'
import { guardApi } from '../api.ts'
import { maxTrackedResources } from '../core/resource-stats.ts'
import { createServerState, type RuleStore } from './state.ts'
import { Report } from './report.ts'
import type { SentinelBridge } from './sentinel-bridge.ts'
import { findRuleWarnings, UnmatchedRules } from '../admin/unmatched-rules.ts'

export type { RuleStore } from './state.ts'

const settings = {
  'sentinel-url': {
    type: 'urls',
    default: '',
    summary:
      'URL of a Sentinel dashboard in which to register the applications; empty turns this off.',
  },
  'sentinel-host': {
    type: 'string',
    default: '127.0.0.1',
    summary: 'IP address at which that dashboard reaches this process.',
  },
  'sentinel-port': {
    type: 'port',
    default: 18_000,
    summary: 'First of 1,000 ports, from which each application gets one; 0 picks free ports.',
  },
  'sentinel-peers': {
    type: 'string',
    default: '127.0.0.0/8',
    summary:
      'Addresses and subnets that may use these ports, without a token, such as 10.0.0.7,10.1.0.0/16.',
  },
  'sentinel-writes': {
    type: 'boolean',
    default: false,
    summary: "Whether these peers may change rules; Sentinel's protocol has no authentication.",
  },
} as const satisfies ConfigSchema

/** @param storeOf returns the store in which settings are published. */
export function guardServer(storeOf: (ctx: AppContext) => RuleStore): Module {
  return defineModule({
    name: 'guard',
    summary: 'Collects the statistics of rate limits and circuit breakers.',
    settings,
    api: guardApi,
    cli: () => import('../cli.ts'),
    create(ctx, config) {
      const server = createServerState(ctx, storeOf(ctx))
      const { stats, now } = server
      const unmatchedRules = new UnmatchedRules(server)
      let bridge: SentinelBridge | undefined
      return {
        leaderPorts: [],
        async start() {
          const { 'sentinel-url': urls, 'sentinel-host': host, 'sentinel-port': port } = config
          if (urls === '') return
          const { SentinelBridge } = await import('./sentinel-bridge.ts')
          const { 'sentinel-peers': peers, 'sentinel-writes': mayWrite } = config
          bridge = new SentinelBridge(ctx, server, { urls, host, port, peers, mayWrite })
        },
        stop: async () => bridge?.stop(),
        get listeners() {
          return bridge?.listeners ?? []
        },
        onReport(report, { id, name: application, namespace }) {
          const wasFull = stats.isFull
          const response = stats.recordReport(
            { application, namespace },
            id,
            v.parse(Report, report),
            now(),
          )
          if (stats.isFull && !wasFull)
            ctx.log.warn(
              `there are more than ${maxTrackedResources} resources; further ones are guarded, but not shown`,
            )
          return response
        },
        incidents: () => [...findOpenBreakers(server), ...unmatchedRules.incidents()],
        warnOfSettings: (name, changes) => findRuleWarnings(server, name, changes),
        handlers: createHandlers(server, () => unmatchedRules.list()),
      }
    },
  })
}
