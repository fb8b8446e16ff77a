/**
 * The saga module of the control plane. The scheduler stores the sagas; this module stores only the
 * archive of the ended ones.
 */
import { defineModule, lazyHandlers, leaderMeter, type Module } from '@settee/boot/internal'
import { archiveSettings, findArchiveIncidents } from '@settee/boot/internal/archive'
import { isSaga, schedulerOf } from '@settee/scheduler/internal/module'
import { sagaApi } from './api.ts'
import { createSagaArchive } from './admin/archive.ts'
import { SagaCounters } from './admin/counters.ts'
import { SagaMonitor } from './admin/monitor.ts'
import { jobPrefix } from './job.ts'

/** Serves the admin API of sagas. It must come after the scheduler in the list of modules. */
export const saga: Module = defineModule({
  name: 'saga',
  summary: 'Shows sagas and accepts operator actions for them.',
  settings: archiveSettings,
  api: sagaApi,
  cli: () => import('./cli.ts'),
  create(ctx, settings) {
    const monitor = new SagaMonitor(schedulerOf(ctx), leaderMeter(ctx))
    const archive = createSagaArchive(ctx, settings, monitor.scheduler)
    const counters = new SagaCounters(monitor, ctx.meter)
    const { state } = monitor.scheduler
    state.onDurableEnqueued = (firing) => {
      if (isSaga(firing.job.name)) counters.countStart(firing)
    }
    state.onDurableEnded = (firing) => {
      if (!isSaga(firing.job.name)) return
      archive.add(firing)
      counters.countEnd(firing)
    }
    monitor.scheduler.durables.queryHandlers.set(jobPrefix, async (job, text) =>
      (await import('./admin/client-queries.ts')).answerQuery(monitor, archive, job, text),
    )
    const serve = async () => (await import('./admin/handlers.ts')).createHandlers(monitor, archive)
    return {
      ...lazyHandlers(sagaApi, 'SETTEE_SAGA_NOT_FOUND', serve),
      incidents: () => [...monitor.incidents(), ...findArchiveIncidents(archive, 'saga', '/sagas')],
      recordOf: ({ input: _input, value: _value, result: _result, ...rest }) => rest,
      leaderPorts: [],
      async start() {
        monitor.start()
        counters.bindKnownSagas()
      },
      stop: async () => monitor.stop(),
    }
  },
})
