/** Finds the processes that are connected to the control plane, through the module that serves them. */
import { assert } from '@settee/kit/internal'
import type { AppContext, Instance } from '../module.ts'

export interface ConnectedProcess {
  readonly instance: Instance
  readonly connectedAt: number
  /** Undefined before the first report. */
  readonly status?: object | undefined
}

/** What the module instance has to which the processes connect. */
interface ProcessSource {
  connectedInstances(): readonly ConnectedProcess[]
}

/** Returns the processes that are connected to this node. In a cluster, only the leader has any. */
export function connectedProcessesOf({ modules }: AppContext): readonly ConnectedProcess[] {
  const source = modules.find(({ instance }) => 'connectedInstances' in instance)?.instance
  assert(
    source !== undefined,
    'only a process with the config module knows the connected processes',
  )
  return (source as ProcessSource).connectedInstances()
}
