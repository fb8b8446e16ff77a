/** The folder `.dapr` that `dapr init` creates. */
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { readVariable } from '@settee/kit/internal'

export interface DaprDefaults {
  /** Undefined if it does not exist. The default components then stand in for it. */
  readonly components: string | undefined
  readonly config: string | undefined
}

/** @param runtimePath the parent of `.dapr`; by default DAPR_RUNTIME_PATH, or else the home folder. */
export function findDaprDefaults(runtimePath?: string): DaprDefaults {
  const folder = resolve(runtimePath ?? readVariable('DAPR_RUNTIME_PATH') ?? homedir(), '.dapr')
  return {
    components: ifExists(join(folder, 'components')),
    config: ifExists(join(folder, 'config.yaml')),
  }
}

export function ifExists(path: string): string | undefined {
  return existsSync(path) ? path : undefined
}
