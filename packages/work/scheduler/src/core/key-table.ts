/** The holders of the keys of one job; see keys.ts. */
import type { KeyMode } from '../protocol/keys.ts'

export interface Holder {
  readonly key: string
  readonly mode: KeyMode
  /** The number of the firing, and its enqueue id. */
  readonly firing: number
  readonly id: string
  /** A debounced firing is not postponed beyond this time. */
  readonly latestAt: number
  /** How often the payload, the trace and the time of a debounced firing were replaced. */
  revision: number
}

export class KeyTable {
  readonly byKey = new Map<string, Holder>()
  readonly byFiring = new Map<number, Holder>()

  /** An earlier holder goes on without its key. */
  add(holder: Holder): void {
    this.byFiring.delete(this.byKey.get(holder.key)?.firing ?? 0)
    this.byKey.set(holder.key, holder)
    this.byFiring.set(holder.firing, holder)
  }
}
