/** `orchestrate`: the module that runs a saga in an application. */
import { fromContext, handlerWrappersOf, type AppContext, type Module } from '@settee/boot/internal'
import { jobLimits, orchestrateOptionNames, stepDefaultsOf } from '@settee/durable/internal'
import type { OrchestrateOptions } from '@settee/durable/internal'
import { badOption } from '@settee/durable/internal/core'
import { checkOptionNames, hash53 } from '@settee/kit/internal'
import { schedule, type Handler } from '@settee/scheduler/internal'
import { configOf, linkOf, workerHolderOf } from '@settee/scheduler/internal/durable'
import type { Flow } from '../core/graph.ts'
import { jobNameOf, packOutline } from '../job.ts'
import type { Saga } from './define.ts'
import type { handleRun } from './handler.ts'
import { limitListens } from './listen-link.ts'
import type { RunnerOptions } from './saga-engine.ts'

/** Only a process that runs sagas loads the engine. */
let loadedRunner: typeof handleRun | undefined

async function loadRunner(): Promise<typeof handleRun> {
  return (loadedRunner = (await import('./handler.ts')).handleRun)
}

/**
 * Runs one version of a saga or workflow in an application. If a process dies, another process of
 * the application resumes its work. Keep orchestrating an older version until all its instances
 * have ended.
 *
 * ```ts
 * createApp({ name: 'shipping' }).use(orchestrate(deliver))
 * ```
 *
 * @throws SETTEE_SAGA_BAD_OPTION, SETTEE_JOB_BAD_OPTION.
 */
export function orchestrate<Options>(
  workflow: { readonly toModule: (options?: Options) => Module },
  options?: NoInfer<Options>,
): Module
export function orchestrate(saga: Saga, options?: OrchestrateOptions): Module
export function orchestrate(
  definition: Saga | { readonly toModule: (options?: never) => Module },
  options: OrchestrateOptions = {},
): Module {
  if ('toModule' in definition) return definition.toModule(options as never)
  const { graph, usesOf } = definition
  checkOptionNames('orchestrate()', options, orchestrateOptionNames, badOption)
  if (graph.states.length === 0)
    throw badOption(`saga "${graph.name}" has no steps; pass the result of step() to orchestrate()`)
  const create = (ctx: AppContext): Handler<unknown> => {
    if (configOf(ctx)['xxl-admin'] !== '')
      throw badOption(
        `saga "${graph.name}" cannot run under --job.xxl-admin; orchestrate it in another application`,
      )
    const { clock, random, tracer } = ctx
    const holder = workerHolderOf(ctx)
    const stepDefaults = stepDefaultsOf(ctx)
    const runnerOptions: RunnerOptions = {
      clock,
      random,
      tracer,
      graph,
      uses: usesOf(ctx),
      stepDefaults,
      wrappers: handlerWrappersOf(ctx),
      api: linkOf(ctx),
      connection: linkOf(ctx).caller,
      // Only a saga with a slow step or with attributes loads this.
      link: limitListens(async () =>
        (await import('@settee/scheduler/internal/histories')).historyLinkOf(ctx),
      ),
      isDraining: () => holder.worker!.isDraining,
      release: {
        code: hash53(ctx.identity.version + sourceOf(graph)),
        startedMs: clock.monotonic(),
      },
    }
    return async (run) => {
      if (!Array.isArray(run.payload))
        throw badOption(`"${graph.name}" is a saga and cannot be started as a job`)
      // A module that is added to a running worker may get a saga before it has started.
      const runner = loadedRunner ?? (await loadRunner())
      return runner(runnerOptions, run, run.payload[0])
    }
  }
  const job = schedule<unknown>(
    jobNameOf(graph),
    { ...jobLimits, ...options, payload: packOutline(graph) },
    fromContext(create),
  )
  const start = async (ctx: AppContext): Promise<void> => {
    const [{ checkSaga }, { allowEagerStarts }] = await Promise.all([
      import('../core/check.ts'),
      import('@settee/scheduler/internal/eager'),
      loadRunner(),
    ])
    allowEagerStarts(ctx, jobNameOf(graph))
    for (const { message, rule, position } of checkSaga(graph))
      ctx.log.warn(message, { saga: graph.name, rule, position })
  }
  return {
    ...job,
    create: (ctx, settings) => ({ ...job.create(ctx, settings), start: () => start(ctx) }),
  }
}

/**
 * Returns the source text of all steps. A hash of this text identifies the application's release in
 * saga logs.
 */
function sourceOf({ states }: Flow): string {
  return states
    .map((state) => {
      if (state.type === 'task') return String(state.run)
      return 'flows' in state ? state.flows.map(sourceOf).join() : ''
    })
    .join()
}
