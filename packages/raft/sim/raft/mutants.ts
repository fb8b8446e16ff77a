/** Deliberate bugs, each with the invariant that it must break. */
import { importSimulation, type SimulateSeed } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: Readonly<Record<string, readonly [file: string, from: string, to: string, invariant: string]>> = {
  'acknowledges-before-flush': ['core/member-state', 'if (index <= this.durableIndex) return this.send(to, body)', 'if (index > 0) return this.send(to, body)', 'all members apply the same commands'],
  'forgets-vote': ['core/member-state', 'this.votedFor = stored.vote.votedFor', "this.votedFor = ''", 'one vote per term'],
  'lease-never-ends': ['core/reads', 'return nowMs < this.#leaseEndMs', 'return true', 'the history is linearizable'],
  'reads-without-quorum': ['core/reads', 'this.#waiting[0]!.round <= round', 'true', 'the history is linearizable'],
  'stays-idle': ['core/raft-core', 'id === this.leader && this.#timer.isIdle', 'false', 'every group makes progress'],
}

/** @param name undefined: the code as it is. */
export function loadSimulation(name?: string): Promise<SimulateSeed> {
  return importSimulation('raft', mutants, name)
}
