/** Connects the engine to an application. */
import { handlerWrappersOf, type AppContext } from '@settee/boot/internal'
import { stepDefaultsOf } from '@settee/durable/internal'
import type { Handler } from '@settee/scheduler/internal'
import { linkOf, HandledRun, workerOf } from '@settee/scheduler/internal/durable'
import { allowEagerStarts } from '@settee/scheduler/internal/eager'
import { serveInspections } from '@settee/scheduler/internal/inspections'
import { historyLinkOf } from '@settee/scheduler/internal/histories'
import { jobNameOf } from '../job.ts'
import { answerInspection } from '../queries/answer.ts'
import { createRunner } from '../runner/index.ts'
import { testHook } from './function-hook.ts'
import type { InternalWorkflow } from './workflow-types.ts'

export function createHandler(
  ctx: AppContext,
  workflow: InternalWorkflow,
  uses: unknown,
): Handler<unknown> {
  const { clock, random, tracer } = ctx
  const worker = workerOf(ctx)
  const link = historyLinkOf(ctx)
  const isDraining = (): boolean => worker.isDraining
  const stepDefaults = stepDefaultsOf(ctx)
  const runAttempt = createRunner({
    workflow,
    onMistake: testHook.report && ((place, message) => testHook.report?.(ctx, place, message)),
    uses,
    stepDefaults,
    wrappers: handlerWrappersOf(ctx),
    link,
    connection: linkOf(ctx).caller,
    runs: link,
    clock,
    random,
    tracer,
    isDraining,
    release: ctx.identity.version,
    // Only a test has a manual clock.
    replaysEveryStep: 'advance' in clock,
  })
  serveInspections(ctx, jobNameOf(workflow), (texts) => answerInspection(tracer, workflow, texts))
  allowEagerStarts(ctx, jobNameOf(workflow))
  return (run) => runAttempt(HandledRun.attemptOf(run))
}
