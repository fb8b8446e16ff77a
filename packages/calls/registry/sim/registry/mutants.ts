/** Deliberate bugs, each with the invariant that it must break. */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['registry'], {
  'ignores-checkpoint': ['core/recovery', 'return !this.#awaited.has(dataInfoId)', 'return true', { breaks: 'no push is incomplete' }],
  'forgets-awaited': ['core/recovery', '[id, [...addressById]]', '[id, []]', { breaks: 'no push is incomplete', knownSeeds: [22] }],
  'drops-dead-node-at-once': ['core/node-states', 'nodeState.silentMs > holdMs\n', 'nodeState.silentMs > 2000\n', { breaks: 'no push is incomplete' }],
  'protects-unregistered': ['core/presence', "=== 'REGISTER' ? 'live' : 'withdrawn'", "=== 'REGISTER' ? 'live' : 'lost'", { breaks: 'an unregistration is never hidden' }],
  'older-version-wins': ['core/node-states', 'versionDifference || ranks', '-versionDifference || ranks', { breaks: 'all subscribers converge', knownSeeds: [64] }],
  'never-retries': ['server/node', 'pusher.check()', '', { breaks: 'all subscribers converge' }],
  'leases-never-expire': ['server/leases', 'ageMs <= lease.expiresMs', 'true', { breaks: 'all subscribers converge' }],
  'follows-the-clock': ['core/versions', 'this.#last = Math.max(this.#last, version)', 'return', { breaks: 'versions only grow' }],
})
