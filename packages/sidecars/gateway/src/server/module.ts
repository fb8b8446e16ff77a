/**
 * The gateway module of the control plane. It keeps the last report of each connected gateway in
 * memory, and stores the ids of other sites. A gateway's incidents arrive like those of any other application.
 */
import { defineModule, type Module } from '@settee/boot/internal'
import { connectedProcessesOf, ReportDirectory } from '@settee/boot/internal/reports'
import { gatewayApi } from '../api.ts'
import { listAttempts } from './branches.ts'
import { gatewayKind, summarize } from './gateway-kind.ts'
import { SiteStore } from './site-store.ts'

/** It must come after `config` in the list of modules. */
export const gatewayServer: Module = defineModule({
  name: 'gateway',
  summary: 'Collects the status of the gateways to other sites.',
  api: gatewayApi,
  cli: () => import('../cli.ts'),
  create(ctx) {
    const directory = new ReportDirectory(gatewayKind, () => connectedProcessesOf(ctx), ctx)
    const sites = new SiteStore(ctx)
    return {
      leaderPorts: [],
      open: () => sites.open(),
      isUnused: () => directory.isEmpty,
      onReport: (report, from) => directory.record(report, from),
      // Gateways ask all the time. A change of an id gets its entry from the document.
      recordOf: () => null,
      handlers: {
        identifySites: (request, { caller }) => sites.identify(request, caller),
        listAttempts: ({ xid, callId }) => listAttempts(ctx, xid, callId),
        list({ skip }) {
          const { views, omittedCount } = directory.list(skip)
          return { gateways: views.map(summarize), omittedCount }
        },
        show({ name }) {
          const { views, omittedCount } = directory.show(name)
          return { gateways: views, omittedCount }
        },
      },
    }
  },
})
