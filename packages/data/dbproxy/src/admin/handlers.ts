/** The handlers of the admin API for sharding. */
import { bootError, type AppContext, type ApiHandlers } from '@settee/boot/internal'
import { differenceOf } from '@settee/boot/internal/api'
import type { shardingApi } from '../api.ts'
import type { Reports } from './reports.ts'
import type { RuleSet, RuleSets } from './rule-sets.ts'

export interface HandlerOptions {
  readonly sets: RuleSets
  readonly reports: Reports
  readonly clock: AppContext['clock']
  /** Replicates a new version. Resolves with false if another change came first. */
  readonly propose: (set: RuleSet) => Promise<boolean>
}

const maxSetCount = 100

export function createHandlers({
  sets,
  reports,
  clock,
  propose,
}: HandlerOptions): ApiHandlers<typeof shardingApi.methods> {
  return {
    status: () => reports.list(clock.monotonic()),
    list: () =>
      [...sets.byName].map(([name, { version, rules }]) => ({
        name,
        version,
        shardCount: rules.shards.length,
        tableCount: Object.keys(rules.tables).length,
      })),
    show({ name }) {
      const set = sets.byName.get(name)
      if (set !== undefined) return { version: set.version, rules: { ...set.rules } }
      const message = `the rule set "${name}" does not exist; create DIR/sharding/${name}.json and run settee apply DIR`
      throw bootError('SETTEE_HTTP_NOT_FOUND', message)
    },
    async set({ name, values, inPlace, ifVersion, dryRun }, { describe }) {
      // Imported lazily, so that the control plane starts faster.
      const { planChange, badChange } = await import('./rule-changes.ts')
      const { version = 0, rules: currentRules } = sets.byName.get(name) ?? {}
      const conflictError = () =>
        badChange(
          `the rule set "${name}" was changed concurrently; review the current version and try again`,
        )
      if ((ifVersion ?? version) !== version) throw conflictError()
      if (version === 0 && sets.byName.size >= maxSetCount) {
        throw badChange(`the limit of ${maxSetCount} rule sets has been reached`)
      }
      const { rules, changes } = planChange(name, currentRules, values, inPlace)
      describe({ message: `left the sharding rules "${name}" unchanged` })
      if (dryRun || changes.length === 0) return { version, changes }
      if (!(await propose({ version: version + 1, rules }))) throw conflictError()
      describe({ message: `set the sharding rules "${name}"`, ...differenceOf(changes) })
      return { version: version + 1, changes }
    },
  }
}
