/** What the server of config consists of. */
import { leaderMeter, type House } from '@settee/boot'
import type { Secret } from '@settee/kit'
import { measureConfig } from '../metrics.ts'
import { createDurableStore } from './durable-store.ts'
import { Fleet } from './fleet.ts'
import { Rollouts } from './rollouts.ts'
import { Vault } from './vault.ts'

export type Shell = ReturnType<typeof createShell>

export function createShell(house: House, key: Secret) {
  const vault = new Vault(key, house.dataDir, house.cluster !== undefined)
  const store = createDurableStore(house)
  const metrics = measureConfig(leaderMeter(house), {
    documents: () => store.documents.size,
    instances: (state): number => fleet.count(state),
  })
  const fleet: Fleet = new Fleet(house, store, vault, metrics)
  const rollouts = new Rollouts(house, store, fleet, metrics)
  return { house, vault, store, metrics, fleet, rollouts } as const
}
