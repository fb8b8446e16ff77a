/** The holders of the keys of one job; see keys.ts. */
import type { KeyMode } from '../protocol/keys.ts'

/** A debounced firing is `superseded` if it has started and another one has taken its key since. */
export const holderPhases = ['waiting', 'started', 'superseded'] as const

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
  phase: (typeof holderPhases)[number]
}

export class KeyTable {
  readonly byKey = new Map<string, Holder>()
  readonly byFiring = new Map<number, Holder>()

  /** An earlier holder loses its key. */
  add(holder: Holder): void {
    this.byFiring.set(holder.firing, holder)
    if (holder.phase === 'superseded') return
    const earlier = this.byKey.get(holder.key)
    this.byKey.set(holder.key, holder)
    if (earlier?.phase === 'started' && earlier.mode === 'debounce' && holder.mode === 'debounce')
      earlier.phase = 'superseded'
    else if (earlier !== undefined) this.byFiring.delete(earlier.firing)
  }
}
