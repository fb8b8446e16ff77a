/** Deliberate bugs, each with the invariant that it must break. */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['raft'], {
  'acknowledges-before-flush': ['core/member-state', 'if (index <= this.durableIndex) return this.send(to, body)', 'if (index > 0) return this.send(to, body)', { breaks: 'a node stops only for a reason' }],
  'lease-outlives-transfer': ['core/leader', '!this.#transfer.hasStarted', 'true', { breaks: 'the history is linearizable', knownSeeds: [20] }],
  'reads-before-applying': ['node/reads', 'read.position = index', 'read.position = 0', { breaks: 'the history is linearizable' }],
  'repeats-forwarded-commands': ['node/commands', 'else if (response.retryable)', 'else if (true)', { breaks: 'no command is applied twice' }],
  'refuses-after-appending': ['node/commands', '#takePlaced()) this.#fail(call, unknown)', '#takePlaced()) this.#fail(call, closed)', { breaks: 'a refused command has no effect', knownSeeds: [16] }],
  'snapshot-without-flush': ['storage/snapshot-folder', 'await files.syncDir(snapshotDir)', '', { breaks: 'a node stops only for a reason' }],
  'reads-without-quorum': ['core/reads', 'this.#waiting[0]!.round <= round', 'true', { breaks: 'the history is linearizable', knownSeeds: [18] }],
  'stays-idle': ['core/raft-core', 'id === this.leader && this.#timer.isIdle', 'false', { breaks: 'an idle group replaces its leader' }],
})
