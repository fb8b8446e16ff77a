/** The module that spreads the scheduler over several journals. Its code loads only if there are any. */
import {
  defineModule,
  type AppContext,
  type Module,
  type ModuleInstance,
  type OutcomeSource,
} from '@settee/boot/internal'
import type { ClusterWithTables } from '@settee/boot/internal/tables'
import type { Secret } from '@settee/kit/internal'
import { badOption, jobError } from '../errors.ts'
import { scheduler, schedulerOf } from '../module.ts'
import type { PartitionProvider } from '../server/partitioning.ts'
import { partitionApi } from './api.ts'
import type { PartitionNode } from './node.ts'
import { settings, topLevelSettings, type PartitionSettings } from './settings.ts'

const needsDatabase = 'partitions need a cluster whose --journal is in PostgreSQL or MySQL'

/**
 * Returns the module, which must be listed after the scheduler.
 *
 * @param modules those that use the scheduler's state. Each partition gets its own instances.
 */
export function definePartitions(modules: readonly Module[]): Module {
  return defineModule({
    name: 'partition',
    summary: 'Spreads jobs, sagas and workflows over several journals, each with its own leader.',
    settings,
    topLevelSettings,
    api: partitionApi,
    cli: () => import('./cli.ts'),
    create: (ctx, config) => createInstance(ctx, config, [scheduler, ...modules]),
  })
}

function createInstance(
  ctx: AppContext,
  config: PartitionSettings,
  modules: readonly Module[],
): ModuleInstance<typeof partitionApi.methods> &
  PartitionProvider &
  Pick<OutcomeSource, 'findOutcome'> {
  const engine = schedulerOf(ctx)
  const wantedCount = ctx.settings.values['partitions'] as number
  const url = (ctx.settings.values['journal'] as Secret | undefined)?.reveal() ?? ''
  const hasDatabase = ctx.cluster !== undefined && !url.startsWith('raft:')
  if (wantedCount > 1 && !hasDatabase)
    throw badOption(`--partitions ${wantedCount}: ${needsDatabase}`)
  let loading: Promise<PartitionNode> | undefined
  let node: PartitionNode | undefined
  let isOpen = false
  const load = async (): Promise<PartitionNode> => {
    if (!hasDatabase) throw jobError('SETTEE_JOB_REFUSED', needsDatabase)
    return (loading ??= import('./node.ts').then(async ({ PartitionNode }) => {
      const created = new PartitionNode({ ctx, config, url, modules, wantedCount })
      await created.start()
      return (node = created)
    }))
  }
  const loadIfUsed = async (): Promise<void> => {
    // Loading checks --partition.journals, so that a mistake shows now and not at a growth.
    const hasJournals = hasDatabase && !config.journals.isEmpty
    if (wantedCount > 1 || hasJournals || engine.state.partition !== undefined) await load()
  }
  engine.state.listeners.add({
    onLayoutApplied() {
      if (node !== undefined) node.noteLayout()
      else if (isOpen) queueMicrotask(() => void load().catch(ctx.fail))
    },
  })
  const partitioning: PartitionProvider['partitioning'] = {
    findPeers: () => node?.peersOf(engine),
    prepare: loadIfUsed,
    onStarted: () => node?.startMain(),
    onStopping: () => node?.stopMain(),
    welcome: (worker, caller) => node?.welcome(worker, caller),
    connect: (worker) => node?.connect(worker),
  }
  const admin = async () => (await import('./admin.ts')).createHandlers(await load())
  return {
    partitioning,
    handlers: {
      list: async () => (node ? (await admin()).list() : describeSingle(ctx.cluster)),
      grow: async (request, call) => (await admin()).grow(request, call),
      drain: async (request, call) => (await admin()).drain(request, call),
      resume: async (request, call) => (await admin()).resume(request, call),
    },
    findOutcome: async (_change, count) => (await admin()).findGrowthOutcome(Number(count)),
    incidents: () => node?.listIncidents() ?? [],
    cannotLeadReason: () =>
      node?.isDrained
        ? 'an operator has drained it; undo that with "settee partition resume"'
        : undefined,
    async open() {
      isOpen = true
      await loadIfUsed()
    },
    // The other nodes take over while this one can still talk to them.
    async close() {
      isOpen = false
      await (await loading?.catch(() => undefined))?.stop()
    },
    get listeners() {
      return node?.listeners ?? []
    },
  }
}

function describeSingle(cluster: ClusterWithTables | undefined) {
  const [leader, database] = [cluster?.leader?.address ?? '', cluster?.database ?? '']
  const items = [{ partition: 0, leader, standby: '', database, share: 1, problem: '' }]
  return { items, drained: [], spread: [], gathered: [] }
}
