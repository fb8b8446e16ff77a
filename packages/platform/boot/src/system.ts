/**
 * The module that every process has. It serves the overview, incidents, timelines and the change
 * log.
 */
import { messageOf } from '@settee/kit/internal'
import {
  systemApi,
  type InstallationPosition,
  type ListenerInfo,
  type Incident,
  type Overview,
} from './api.ts'
import type { AppOptions } from './app-types.ts'
import { setVerifier } from './control-plane-addresses.ts'
import { bootError } from './errors.ts'
import { findInstallation } from './installation.ts'
import { KnownInstallation } from './known-installation.ts'
import { measureProcess } from './metrics.ts'
import {
  defineModule,
  type AppContext,
  type Module,
  type ModuleInstance,
  type RunningModule,
} from './module.ts'
import { watchPendingChanges } from './pending-changes.ts'
import { withCurrentReverts } from './subjects.ts'
import { findTimeline } from './timeline.ts'

export function systemModule({ version = '' }: AppOptions): Module {
  return defineModule({
    name: 'system',
    summary: 'Overview, incidents, timelines and change log of the process.',
    api: systemApi,
    create(ctx) {
      let startedAt = ctx.clock.now()
      const incidents = createIncidentReader(ctx)
      const known = new KnownInstallation(ctx)
      setVerifier(ctx.controlPlane, known)
      let stopWatching: (() => void) | undefined
      return {
        async start() {
          stopWatching = watchPendingChanges(ctx)
          startedAt = ctx.clock.now()
          measureProcess(ctx, () => incidents().length)
        },
        stop() {
          stopWatching?.()
          return known.save()
        },
        notReadyReason: () => known.refusal?.message,
        // Each report of an application asks for the newest position.
        report: () => (known.hasMet ? true : undefined),
        onReport: () => findInstallation(ctx)?.describePosition(),
        onAnswer: (position) => known.remember(position as InstallationPosition),
        isLocal: (path, query) =>
          (path === '/overview' && query.get('own') === 'true') ||
          (path === '/incidents' && ctx.cluster?.isStoppedByDatabase === true),
        incidents: () => [...findChainIncidents(ctx, startedAt), ...known.incidents()],
        handlers: {
          overview: ({ own }) => ({
            name: ctx.identity.name,
            namespace: ctx.identity.namespace,
            version,
            startedAt,
            now: ctx.clock.now(),
            memoryBytes: process.memoryUsage.rss(),
            dataDir: ctx.dataDir,
            journal: own ? undefined : ctx.cluster?.database,
            messageStore: own ? undefined : findMessageStore(ctx),
            outages: outagesOf(ctx),
            listeners: listenersOf(ctx),
            notReadyReasons: ctx.notReadyReasons(),
            ...(ctx.modules.some(({ instance }) => instance.login) && { hasLogin: true }),
            modules: ctx.modules.flatMap(({ module }) => (module.api ? module.name : [])),
            unusedModules: own ? undefined : unusedModulesOf(ctx),
            ...(flagNamesOf(ctx) && { isEmbedded: true }),
            defaultOperator: defaultOperatorOf(ctx),
            incidentCount: own ? 0 : incidents().length,
            installation: findInstallation(ctx)?.describePosition(),
            node: nodeOf(ctx),
          }),
          incidents,
          find: ({ key, skip = 0 }) => findTimeline(ctx, key, skip, incidents),
          changes: ({ limit, before }) => withCurrentReverts(ctx, ctx.changes.list(limit, before)),
          chain: () => ctx.changes.chain,
          exportChanges: () => ctx.changes.export(),
          noteBreak({ mark }, { describe }) {
            const { chain } = ctx.changes
            describe({
              message: `acknowledged the break at link ${chain.break?.link} of the change log`,
            })
            if (chain.break?.mark === mark) return chain
            throw bootError('SETTEE_HTTP_NOT_FOUND', 'the chain has no break with this mark')
          },
        },
      }
    },
  })
}

/** The members of a module's instance that only Settee's own modules have. */
export interface InternalModuleInstance extends ModuleInstance {
  /** The name that the change log records if a request names no operator. For development only. */
  readonly defaultOperator?: string
  /** In an embedded control plane: renames the settings in a message that leaves it. */
  readonly flagNames?: {
    readonly inIncident: (incident: Incident) => Incident
    readonly inError: (error: unknown) => unknown
  }
  /** Corrects the start of the open incidents, which may be earlier than the start of the process. */
  dateIncidents?(incidents: readonly Incident[]): readonly Incident[]
  /** Whether nothing uses the module at present. The console then folds its section away. */
  isUnused?(): boolean
  /** Suspends an open module while another instance has the embedded control plane. */
  readonly pausing?: {
    /** Transactions pause last, because work may begin them. */
    readonly stage: 'work' | 'transactions'
    /** Accepts no new work, and waits for the running work, which is aborted after `limitMs`. */
    pause(limitMs: number): Promise<void>
    resume(): void
  }
  /** Why clients cannot use the module now. Also called on a follower. */
  describeOutage?(): string | undefined
  readonly messageStore?: string | undefined
}

/** Returns the folder or database that has the queue's messages. */
export function findMessageStore({ modules }: AppContext): string | undefined {
  return modules.map((one) => (one.instance as InternalModuleInstance).messageStore).find(Boolean)
}

function outagesOf({ modules }: AppContext): Overview['outages'] {
  const outages = modules.flatMap(({ module, instance }) => {
    const outage = (instance as InternalModuleInstance).describeOutage?.()
    return outage === undefined ? [] : [[module.name, outage] as const]
  })
  return outages.length === 0 ? undefined : Object.fromEntries(outages)
}

function unusedModulesOf({ modules }: AppContext): string[] {
  return modules.flatMap((one) =>
    !one.leaderProxy && (one.instance as InternalModuleInstance).isUnused?.()
      ? one.module.name
      : [],
  )
}

export function flagNamesOf({
  modules,
}: Pick<AppContext, 'modules'>): InternalModuleInstance['flagNames'] {
  const instances = modules.map(({ instance }): InternalModuleInstance => instance)
  return instances.find((instance) => instance.flagNames)?.flagNames
}

export function defaultOperatorOf({ modules }: AppContext): string | undefined {
  const instances = modules.map(({ instance }): InternalModuleInstance => instance)
  return instances.find((instance) => instance.defaultOperator)?.defaultOperator
}

function nodeOf({ cluster, notReadyReasons, modules }: AppContext): Overview['node'] {
  if (cluster === undefined) return undefined
  const { self, leader, peers, isCurrent } = cluster
  const reachesLeader = peers.some(({ id, isReachable }) => isReachable && id === leader?.id)
  return {
    id: self.id,
    role: isCurrent
      ? 'leader'
      : reachesLeader && notReadyReasons().length === 0
        ? 'follower'
        : 'waiting',
    silent: peers.filter(({ isSilent }) => isSilent).map(({ id }) => id),
    starting: isCurrent
      ? modules.flatMap(({ module, leaderProxy }) => (leaderProxy ? module.name : []))
      : [],
  }
}

/**
 * A broken hash chain is an incident until the change log contains an acknowledgement of exactly
 * this break.
 */
function findChainIncidents(
  { changes }: AppContext,
  since: number,
): readonly Omit<Incident, 'module'>[] {
  const values = changes.chain.break
  if (values === null) return []
  const acknowledgements = changes
    .list(Infinity)
    .filter(({ method, outcome }) => method === 'noteBreak' && outcome === 'done')
  if (acknowledgements.some(({ request }) => request['mark'] === values.mark)) return []
  const message = `the change log was altered at link ${values.link}; compare it with a backup, find out who can write to the journal, then run settee acknowledge-break ${values.mark}`
  return [{ id: 'chain', kind: 'chainBroken', message, values, since, page: '/changes' }]
}

/** Returns the listeners of all modules. */
export function listenersOf({ modules }: Pick<AppContext, 'modules'>): readonly ListenerInfo[] {
  return modules.flatMap(({ module: { name }, instance, leaderProxy }) => {
    const { listeners } = leaderProxy ?? instance
    // An instance that extends EventEmitter has a method called `listeners`.
    return Array.isArray(listeners) ? listeners.map((listener) => ({ name, ...listener })) : []
  })
}

/** Returns the incidents of one module. Throws if the module's hook throws. */
export function incidentsOf({ module, instance, leaderProxy }: RunningModule): readonly Incident[] {
  if (leaderProxy !== undefined) return []
  return (instance.incidents?.() ?? []).map((incident) => ({ module: module.name, ...incident }))
}

/**
 * Creates a reader for the incidents of all modules, oldest first. A hook that throws becomes an
 * incident itself.
 */
export function createIncidentReader({ modules, clock }: AppContext): () => readonly Incident[] {
  const failingSince = new Map<RunningModule, number>()
  function read(running: RunningModule): readonly Incident[] {
    try {
      const incidents = incidentsOf(running)
      failingSince.delete(running)
      return incidents
    } catch (error) {
      const [module, problem] = [running.module.name, messageOf(error)]
      const since = failingSince.get(running) ?? clock.now()
      failingSince.set(running, since)
      const message = `the incidents of module "${module}" cannot be read: ${problem}; check its console pages, and report this bug`
      const [id, values] = [`unreadable/${module}`, { module, problem }]
      return [{ id, module, kind: 'unreadable', message, values, since, page: '/' }]
    }
  }
  return () => {
    const reported = modules.flatMap(read)
    const dater = modules.find(
      ({ instance, leaderProxy }) => !leaderProxy && 'dateIncidents' in instance,
    )
    const dated = (dater?.instance as InternalModuleInstance | undefined)?.dateIncidents!(reported)
    const incidents = (dated ?? reported).toSorted((one, other) => one.since - other.since)
    const flagNames = flagNamesOf({ modules })
    return flagNames === undefined ? incidents : incidents.map(flagNames.inIncident)
  }
}
