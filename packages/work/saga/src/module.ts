/**
 * The saga module of the control plane. The scheduler stores the sagas; this module stores only the
 * archive of the ended ones.
 */
import { defineModule, lazyHandlers, type Module, type OutcomeSource } from '@settee/boot/internal'
import { archiveSettings } from '@settee/boot/internal/archive'
import { attachKind } from '@settee/durable/internal/server'
import { sagaKind } from './admin/kind.ts'
import { sagaApi } from './api.ts'

export { sagaKind }

/** Serves the admin API of sagas. It must come after the scheduler in the list of modules. */
export const saga: Module = defineModule({
  name: 'saga',
  summary: 'Shows sagas and accepts operator actions for them.',
  settings: archiveSettings,
  api: sagaApi,
  cli: () => import('./cli.ts'),
  create(ctx, settings) {
    const { instances, hooks } = attachKind(ctx, settings, sagaKind, {
      answerQuery: async (...query) =>
        (await import('./admin/client-answers.ts')).sagaQueries.answer(...query),
      loadServices: () => import('./admin/services.ts'),
    })
    const serve = async () => (await import('./admin/handlers.ts')).createHandlers(instances)
    const findOutcome: OutcomeSource['findOutcome'] = async (_change, pending) =>
      (await import('./admin/late-outcomes.ts')).findOutcome(instances, pending as never)
    return { ...lazyHandlers(sagaApi, 'SETTEE_JOB_NOT_FOUND', serve), ...hooks, findOutcome }
  },
})
