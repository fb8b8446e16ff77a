/** The mesh module of the control plane. It shows what sidecars report, and loads no proxy code. */
import { defineModule, type Module } from '@settee/boot/internal'
import { connectedProcessesOf, ReportDirectory } from '@settee/boot/internal/reports'
import * as v from 'valibot'
import { documentKey, meshApi, SidecarRow } from '../api.ts'
import { findIncidents } from './incidents.ts'
import { sidecarKind } from './sidecar-kind.ts'

/** It must come after `config` in the list of modules. */
export const meshServer: Module = defineModule({
  name: 'mesh',
  summary: 'Collects the status of sidecars.',
  api: meshApi,
  cli: () => import('../cli.ts'),
  create(ctx) {
    const instances = () => connectedProcessesOf(ctx).map(({ instance }) => instance)
    const directory = new ReportDirectory(sidecarKind, () => connectedProcessesOf(ctx), ctx)
    return {
      leaderPorts: [],
      isUnused: () => directory.isEmpty,
      onReport: (report, from) => directory.record(report, from),
      incidents: () => findIncidents(directory.all(), ctx.clock.now()),
      warnOfSettings({ application, namespace }, changes) {
        if (!changes.some(({ key, after }) => key === documentKey && after !== null)) return []
        if (instances().some((one) => one.name === application && one.namespace === namespace))
          return []
        return [`no sidecar "${application}" is connected, so ${documentKey} has not been checked`]
      },
      handlers: {
        list({ text = '', skip }) {
          const part = text.trim().toLowerCase()
          const { views, omittedCount } = directory.list(skip, ({ name, namespace, id, ip }) =>
            `${name} ${namespace} ${id} ${ip}`.toLowerCase().includes(part),
          )
          // Parsing drops the lists of each report.
          return { sidecars: views.map((view) => v.parse(SidecarRow, view)), omittedCount }
        },
        show({ name }) {
          const { views, omittedCount } = directory.show(name)
          return { sidecars: views, omittedCount }
        },
      },
    }
  },
})
