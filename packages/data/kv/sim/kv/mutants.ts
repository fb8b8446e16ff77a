/** Deliberate bugs, each with the invariant that it must break. */
import { importSimulation, type SimulateSeed } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: Readonly<Record<string, readonly [file: string, from: string, to: string, invariant: string]>> = {
  'repeats-writes': ['core/machine', 'if (firstReply !== undefined) return firstReply', '', 'a write takes effect once'],
  'reads-stale': ['server/range-server', "consistencies[consistency] ?? 'quorum'", "consistencies[2]", 'the history is linearizable'],
  'leases-end-early': ['core/store', 'clockMs + lease.ttlMs + 1', 'clockMs + Math.ceil(lease.ttlMs / 4)', 'a lease outlasts its signal'],
  'trusts-locks-too-long': ['client/lease', 'const trustedShare = 0.9', 'const trustedShare = 5', 'a lock has one holder'],
  'passes-the-token-on': ['core/commands', 'lock?.token ?? ++store.lastToken', 'lock?.token ?? (store.lastToken ||= 1)', 'fencing tokens grow'],
  'ignores-the-token': ['core/commands', 'this.#store.locks.get(condition.key)?.token === condition.token', 'true', 'a former holder is fenced off'],
  'watch-skips-changes': ['client/watch', 'this.#fetched[range] = revision', 'this.#fetched[range] = revision + 1', 'a watch is complete'],
  'recovery-keeps-tokens': ['core/new-history', 'lastToken: floor', 'lastToken: old.lastToken', 'fencing tokens grow'],
  'recovery-keeps-sequences': ['core/new-history', 'last + BigInt(floor - old.floor)', 'last', 'sequences grow'],
  'recovery-frees-locks': ['core/new-history', 'const isHolder = ', 'const isHolder = false && ', 'a lock has one holder'],
}

/** @param name undefined: the code as it is. */
export function loadSimulation(name?: string): Promise<SimulateSeed> {
  return importSimulation('kv', mutants, name)
}
