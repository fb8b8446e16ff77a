/** The client's network and its sources of chance, which a simulation replaces. */
import { randomUUID } from 'node:crypto'
import { systemRandom, type Random } from '@settee/kit/internal'
import type { Dial } from '@settee/raft/internal'

export interface ClientPorts {
  /** Undefined means TCP. */
  readonly dial: Dial | undefined
  readonly random: Random
  /** Returns an id that no other client has. */
  readonly createId: () => string
}

export const systemPorts: ClientPorts = {
  dial: undefined,
  random: systemRandom,
  createId: () => randomUUID(),
}
