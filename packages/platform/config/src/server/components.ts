/** Creates and connects the components of the config server. */
import { leaderMeter, type AppContext } from '@settee/boot/internal'
import type { Secret } from '@settee/kit/internal'
import { measureConfig } from '../metrics.ts'
import { createDurableStore } from './durable-store.ts'
import { InstanceTracker } from './instance-tracker.ts'
import { Rollouts } from './rollouts.ts'
import { Vault } from './vault.ts'

export type Components = ReturnType<typeof createComponents>

export function createComponents(ctx: AppContext, key: Secret) {
  const vault = new Vault(key, ctx.dataDir, ctx.cluster !== undefined)
  const store = createDurableStore(ctx)
  const metrics = measureConfig(leaderMeter(ctx), {
    documents: () => store.documents.size,
    instances: (state): number => tracker.count(state),
  })
  const tracker: InstanceTracker = new InstanceTracker(ctx, store, vault, metrics)
  const rollouts = new Rollouts(ctx, store, tracker, metrics)
  /** The versions of Settee's own documents that their modules cannot read, by document id. */
  const unreadableVersions = new Map<string, number>()
  return { ctx, vault, store, metrics, tracker, rollouts, unreadableVersions } as const
}
