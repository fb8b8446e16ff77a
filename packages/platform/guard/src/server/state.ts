/** The state that the admin API and the commands of Sentinel's dashboard read. */
import { bootError, type AppContext } from '@settee/boot/internal'
import { connectedProcessesOf } from '@settee/boot/internal/reports'
import { ResourceStats, type ApplicationName } from '../core/resource-stats.ts'
import { checkRules } from '../create-guard.ts'
import { ruleKinds, type Rules } from '../rules.ts'

/** The store of application settings, which include the rules. */
export interface RuleStore {
  /** Returns the values by full key; null if a key has no published value. */
  read(name: ApplicationName): Promise<{
    readonly version: number
    readonly isRollingOut: boolean
    readonly texts: Readonly<Record<string, string | null>>
  }>
  /**
   * Publishes values and writes the change log. Rejects if `ifVersion` is no longer the current
   * version.
   */
  write(
    update: ApplicationName & {
      readonly values: Readonly<Record<string, unknown>>
      readonly ifVersion: number
    },
    by: string,
  ): Promise<unknown>
}

export interface ServerState {
  readonly stats: ResourceStats
  readonly store: RuleStore
  /** Returns the ids of the instances that are connected now. */
  readonly connectedIds: () => ReadonlySet<string>
  /** Monotonic time, in ms since the Unix epoch. */
  readonly now: () => number
  readonly rulesOf: (
    name: ApplicationName,
  ) => Promise<{ readonly version: number; readonly isRollingOut: boolean; readonly rules: Rules }>
}

export function createServerState(ctx: AppContext, store: RuleStore): ServerState {
  const { clock } = ctx
  const stats = new ResourceStats()
  const originMs = clock.now() - clock.monotonic()
  const now = (): number => originMs + clock.monotonic()
  const rulesOf: ServerState['rulesOf'] = async (name) => {
    const activeRules = stats.find(name, now())?.rules
    // Throws instead of returning empty lists, because a change that is based on an empty list
    // would remove the rules that have not been reported.
    if (activeRules === undefined) throw notReportedError(name, 'its rules')
    const { version, isRollingOut, texts } = await store.read(name)
    const lists = ruleKinds.map((kind) => [
      kind,
      JSON.parse(texts[`guard.${kind}`] ?? 'null') ?? activeRules[kind],
    ])
    return { version, isRollingOut, rules: checkRules(Object.fromEntries(lists)) }
  }
  const connectedIds = () => new Set(connectedProcessesOf(ctx).map(({ instance }) => instance.id))
  return { stats, now, store, connectedIds, rulesOf }
}

export function notReportedError({ application }: ApplicationName, subject: string): Error {
  return bootError(
    'SETTEE_HTTP_NOT_FOUND',
    `no instance of "${application}" has recently reported ${subject}`,
  )
}
