/** What the registry's module shares with the other modules of its process. */
import assert from 'node:assert/strict'
import type { AppContext } from '@settee/boot/internal'
import type { AccessResources } from '@settee/kit/internal'
import type { StaticInstances } from './health/static-instances.ts'
import type { Directory } from './server/directory.ts'
import type { UpdateStore } from './server/instance-updates.ts'

export interface Shared {
  readonly directory: Directory
  readonly staticInstances: StaticInstances
  readonly instanceUpdates: UpdateStore
  readonly accessResources: AccessResources
}

/** Call it in `start`, when the list of modules is complete. */
export function sharedOf({ modules }: AppContext): Shared {
  const instance = modules.find(({ module }) => module.name === 'registry')?.instance
  assert(instance !== undefined && 'directory' in instance, 'this module needs the registry module')
  return instance as Shared
}
