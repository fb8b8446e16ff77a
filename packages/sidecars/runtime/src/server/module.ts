/** The runtime module of the control plane. It shows what runtimes report, and loads no block. */
import { defineModule, type Module } from '@settee/boot/internal'
import { connectedProcessesOf, ReportDirectory } from '@settee/boot/internal/reports'
import { runtimeApi } from '../api.ts'
import { findIncidents } from './incidents.ts'
import { runtimeKind } from './runtime-kind.ts'

/** It must come after `config` in the list of modules. */
export const runtimeServer: Module = defineModule({
  name: 'runtime',
  summary: 'Collects the status of application runtimes.',
  api: runtimeApi,
  cli: () => import('../cli.ts'),
  create(ctx) {
    const directory = new ReportDirectory(runtimeKind, () => connectedProcessesOf(ctx), ctx)
    return {
      leaderPorts: [],
      isUnused: () => directory.isEmpty,
      onReport: (report, from) => directory.record(report, from),
      incidents: () => findIncidents(directory.all(), ctx.clock.now()),
      handlers: {
        list({ name: search = '', skip }) {
          const text = search.trim().toLowerCase()
          const { views, omittedCount } = directory.list(skip, ({ name }) =>
            name.toLowerCase().includes(text),
          )
          return { runtimes: views, omittedCount }
        },
        show({ name }) {
          const { views, omittedCount } = directory.show(name)
          return { runtimes: views, omittedCount }
        },
      },
    }
  },
})
