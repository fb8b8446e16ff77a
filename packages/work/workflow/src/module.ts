/**
 * The workflow module of the control plane. The scheduler stores the workflows; this module stores
 * only the archive of the ended ones.
 */
import { defineModule, lazyHandlers, type Module } from '@settee/boot/internal'
import { archiveSettings } from '@settee/boot/internal/archive'
import { attachKind } from '@settee/durable/internal/server'
import { workflowKind } from './admin/kind.ts'
import { workflowApi } from './api.ts'

const loadAnswers = () => import('./admin/client-answers.ts')

/** Serves the admin API of workflows. It must come after the scheduler in the list of modules. */
export const workflow: Module = defineModule({
  name: 'workflow',
  summary: 'Shows workflows and accepts operator actions for them.',
  settings: archiveSettings,
  api: workflowApi,
  cli: () => import('./cli.ts'),
  create(ctx, settings) {
    let answers: Awaited<ReturnType<typeof loadAnswers>> | undefined
    const { instances, hooks } = attachKind(ctx, settings, workflowKind, {
      answerQuery: async (...query) =>
        (answers ??= await loadAnswers()).answerWorkflowQuery(...query),
      loadServices: () => import('./admin/services.ts'),
    })
    const serve = async () => (await import('./admin/handlers.ts')).createHandlers(instances)
    return { ...lazyHandlers(workflowApi, 'SETTEE_JOB_NOT_FOUND', serve), ...hooks }
  },
})
