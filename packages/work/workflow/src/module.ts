/**
 * The workflow module of the control plane. The scheduler stores the workflows; this module stores
 * only the archive of the ended ones.
 */
import { defineModule, lazyHandlers, type Module, type OutcomeSource } from '@settee/boot/internal'
import { archiveSettings } from '@settee/boot/internal/archive'
import { attachKind, type Instances, type Service } from '@settee/durable/internal/server'
import { workflowKind } from './admin/kind.ts'
import { workflowApi } from './api.ts'
import type { serveClientQuery } from './queries/serve.ts'

export { workflowKind }

/** What an external engine adds to the module. */
export interface WorkflowExtension {
  /** Returns undefined if the query is not one of its own. */
  readonly answerQuery: (
    instances: Instances,
    job: string,
    json: string,
  ) => Promise<string> | undefined
  readonly services: readonly Service[]
}

/**
 * Serves the admin API of workflows. It must come after the scheduler in the list of modules.
 * @param loadExtension is called at the first query.
 */
export function defineWorkflowModule(loadExtension: () => Promise<WorkflowExtension>): Module {
  const loadAnswers = () => Promise.all([loadExtension(), import('./admin/client-answers.ts')])
  return defineModule({
    name: 'workflow',
    summary: 'Shows workflows and accepts operator actions for them.',
    settings: archiveSettings,
    api: workflowApi,
    cli: () => import('./cli.ts'),
    create(ctx, settings) {
      let answers: Awaited<ReturnType<typeof loadAnswers>> | undefined
      let queries: { readonly serveClientQuery: typeof serveClientQuery } | undefined
      const { instances, hooks } = attachKind(ctx, settings, workflowKind, {
        async answerQuery(...query) {
          const [extension, { workflowQueries }] = (answers ??= await loadAnswers())
          return extension.answerQuery(...query) ?? workflowQueries.answer(...query)
        },
        async loadServices() {
          const sources = await Promise.all([loadExtension(), import('./admin/services.ts')])
          return { services: sources.flatMap(({ services }) => services) }
        },
      })
      instances.monitor.scheduler.histories.inspections.serve = async (...request) =>
        (queries ??= await import('./queries/serve.ts')).serveClientQuery(instances, ...request)
      instances.monitor.scheduler.histories.runs.findArchived = async (job, id) =>
        (await import('./admin/runs.ts')).findLatestFacts(instances, job, id)
      instances.monitor.scheduler.histories.requests.findArchived = async (...search) =>
        (await import('./admin/archived-requests.ts')).findArchivedRequest(instances, ...search)
      const serve = async () => (await import('./admin/handlers.ts')).createHandlers(instances)
      const findOutcome: OutcomeSource['findOutcome'] = async (_change, pending) =>
        (await import('./admin/late-outcomes.ts')).findOutcome(instances, pending as never)
      return { ...lazyHandlers(workflowApi, 'SETTEE_JOB_NOT_FOUND', serve), ...hooks, findOutcome }
    },
  })
}
