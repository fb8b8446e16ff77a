/** Planted bugs. The simulation must catch each one, which shows that its checks are effective. */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['scheduler'], {
  'apply-ignores-ownership': ['scheduler/src/core/apply', 'mayCreate(state, content.job, content.key) ?', 'true ?', { knownSeeds: [12] }],
  'owner-asks-nobody': ['scheduler/src/partitions/locator', 'return candidates.length === 0 ? index', 'return true ? index'],
  'asks-only-latest-owner': ['scheduler/src/core/partitions/layout', '  return owners\n', '  return owners.slice(0, 1)\n'],
  'answers-before-layout': ['scheduler/src/partitions/locator', 'partition.layout.version >= version', 'partition.layout.version >= 1', { knownSeeds: [20] }],
  'filter-outlives-layout': ['scheduler/src/partitions/locator', 'filter !== undefined && filter.version >= version', 'filter !== undefined', { knownSeeds: [31] }],
  'filter-lacks-ids': ['scheduler/src/core/partitions/id-filter', 'if (isWanted(slotOfWord(first))) fingerprints.push(second)', ''],
  'gathered-asks-nobody': ['scheduler/src/partitions/locator', '!hasFilter || this.#filterOf', 'hasFilter && this.#filterOf'],
  'ignores-receipts': ['scheduler/src/core/partitions/messages', 'inbox.receipts.has(envelope.sequence) || ', ''],
  'ignores-settled': ['scheduler/src/core/partitions/messages', ' || inbox.isSettled(envelope.sequence)', ''],
  'forgets-unsettled': ['scheduler/src/partitions/message-relay', 'return { settledUpTo, unsettled }', 'return { settledUpTo, unsettled: [] }'],
  'batch-in-reverse': ['scheduler/src/partitions/message-relay', '  return batch\n', '  return batch.reverse()\n'],
  'new-leader-ignores-outbox': ['scheduler/src/partitions/partition', '    this.relay.start()\n', '', { knownSeeds: [11] }],
  'keeps-receipts': ['scheduler/src/partitions/partition', '    this.relay.sweep()\n', ''],
  'snapshot-forgets-receipts': ['scheduler/src/core/partitions/snapshot', 'of receipts) {', 'of []) {'],
  'runs-without-turn': ['scheduler/src/core/dispatcher', ' || waitsForTurn(this.#ports.state, job)', ''],
  'turn-ignores-running': ['scheduler/src/core/partitions/revise', 'one.isCurrent && one.runningCount === 0', 'one.isCurrent'],
  'turn-trusts-old-reports': ['scheduler/src/core/partitions/revise', 'one.isCurrent && one.runningCount === 0', 'one.runningCount === 0'],
  'token-names-no-partition': ['scheduler/src/core/dispatcher', ' + (partition?.index ?? 0)', ''],
  'worker-takes-all': ['scheduler/src/client/partitions/worker-slots', '    if (count >= concurrency) return false\n', '    return true\n'],
  'late-join-stays': ['scheduler/src/partitions/client-requests', 'this.#joinIds.get(member.profile) !== joinId', 'false', { knownSeeds: [52] }],
  'main-node-gets-extra': ['cluster/src/core/balance', 'Math.floor(holders.length / leadingCount) - 1', 'Math.ceil(holders.length / leadingCount) - 1'],
})
