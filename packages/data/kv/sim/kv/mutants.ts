/** Deliberate bugs, each with the invariant that it must break. */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['kv'], {
  'repeats-writes': ['core/machine', 'if (firstReply !== undefined) return firstReply', '', { breaks: 'a write takes effect once' }],
  'reads-stale': ['server/range-server', "consistencies[consistency] ?? 'quorum'", "consistencies[2]", { breaks: 'the history is linearizable' }],
  'leases-end-early': ['core/store', 'clockMs + lease.ttlMs + 1', 'clockMs + Math.ceil(lease.ttlMs / 4)', { breaks: 'a lease outlasts its signal', knownSeeds: [19] }],
  'trusts-locks-too-long': ['client/lease', 'const trustedShare = 0.9', 'const trustedShare = 5', { breaks: 'a lock has one holder' }],
  'passes-the-token-on': ['core/commands', 'lock?.token ?? ++store.lastToken', 'lock?.token ?? (store.lastToken ||= 1)', { breaks: 'fencing tokens grow' }],
  'ignores-the-token': ['core/commands', 'this.#store.locks.get(condition.key)?.token === condition.token', 'true', { breaks: 'a former holder is fenced off' }],
  'watch-skips-changes': ['client/watch', 'this.#fetched[range] = revision', 'this.#fetched[range] = revision + 1', { breaks: 'a watch is complete' }],
  'recovery-keeps-tokens': ['core/new-history', 'lastToken: floor', 'lastToken: old.lastToken', { breaks: 'fencing tokens grow' }],
  'recovery-keeps-sequences': ['core/new-history', 'last + BigInt(floor - old.floor)', 'last', { breaks: 'sequences grow' }],
  'recovery-frees-locks': ['core/new-history', 'const isHolder = ', 'const isHolder = false && ', { breaks: 'a lock has one holder', knownSeeds: [31] }],
})
