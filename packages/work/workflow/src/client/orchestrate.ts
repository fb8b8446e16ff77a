/** The module that runs a workflow in an application. */
import { fromContext, type AppContext, type Module } from '@settee/boot/internal'
import { jobLimits, orchestrateOptionNames } from '@settee/durable/internal'
import { checkOptionNames } from '@settee/kit/internal'
import { schedule, type Handler, type Run } from '@settee/scheduler/internal'
import { configOf, scheduleJobPrefix } from '@settee/scheduler/internal/durable'
import { badOption } from '../errors.ts'
import { jobNameOf } from '../job.ts'
import type {
  InternalWorkflow,
  Workflow,
  WorkflowModuleOptions,
  WorkflowSchedule,
} from './workflow-types.ts'
import { workflows } from './workflows.ts'

export function orchestrateWorkflow<Input>(
  workflow: InternalWorkflow<Input>,
  options: WorkflowModuleOptions<Input> = {},
): Module {
  checkOptionNames('orchestrate()', options, { ...orchestrateOptionNames, schedule: 1 }, badOption)
  const { schedule: timing, ...jobOptions } = options
  const loading = new WeakMap<object, Promise<unknown>>()
  const create = (ctx: AppContext): Handler<unknown> => {
    if (configOf(ctx)['xxl-admin'] !== '')
      throw badOption(`workflow "${workflow.name}" cannot run under --job.xxl-admin`)
    const uses = workflow.usesOf(ctx)
    // Only a process that runs workflows loads the engine. A module that is added to a running
    // worker may get a workflow before it has started.
    let handler: Handler<unknown> = async (run) => (await loaded)(run)
    const loaded = import('./handler.ts').then(
      ({ createHandler }) => (handler = createHandler(ctx, workflow, uses)),
    )
    loading.set(ctx.settings, loaded)
    return Object.assign((run: Run<unknown>) => handler(run), { isDecider: true })
  }
  const job = schedule(jobNameOf(workflow), { ...jobLimits, ...jobOptions }, fromContext(create))
  const starter = timing === undefined ? undefined : scheduleStarts(workflow, timing)
  return {
    ...job,
    create(ctx, settings) {
      starter?.create(ctx, settings)
      job.create(ctx, settings)
      return {
        start: async () => {
          await loading.get(ctx.settings)
        },
      }
    },
  }
}

function scheduleStarts<Input>(workflow: Workflow<Input>, timing: WorkflowSchedule<Input>): Module {
  const { input: _input, overlap = 'skip', ...times } = timing
  if (overlap !== 'skip' && overlap !== 'beside')
    throw badOption('overlap must be "skip" or "beside"')
  if ((times.cron ?? times.fixedRateMs ?? times.at) === undefined)
    throw badOption('a schedule needs cron, fixedRateMs or at')
  const create = (ctx: AppContext) => {
    const starter = { ctx, client: workflows(ctx), workflow, timing }
    return async (run: Run) => (await import('./scheduled-start.ts')).startOnTime(starter, run)
  }
  const name = scheduleJobPrefix + workflow.name
  return schedule(name, { ...times, overlap: 'queue', maxAttempts: 20 }, fromContext(create))
}
