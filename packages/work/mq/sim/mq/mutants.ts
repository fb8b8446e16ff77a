/**
 * Deliberate bugs. The simulation must catch each one; otherwise a passing run would prove nothing.
 */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['mq', 'rocketmq'], {
  'added-tag-is-filtered': ['server/tag-rollouts', 'unionOf([policy, selection])', 'policy'],
  'tags-are-lost-beside-a-filter': ['core/selection', 'filters ?? formatTagFilter(tags)', 'filters ?? []', { knownSeeds: [15] }],
  'filter-is-not-applied': ['server/dispatcher', '!selects(selection, message,', '!selects({ tags: selection.tags }, message,'],
  'removed-tag-is-dropped': ['server/tag-rollouts', 'rollout.narrowAt = subscription.topic.end', 'rollout.narrowAt = 0', { knownSeeds: [18] }],
  'suspects-come-together': ['server/dispatcher', 'this.#isolator.setAside(subscription, task)', 'false'],
  'dead-letter-is-passed': ['server/group-rules', 'store.readFormatVersion() < 6', 'true'],
  'final-failure-is-not-marked': ['core/apply', 'markFailure(state, subscription, task.offset)', 'void markFailure', { knownSeeds: [1] }],
  'redrive-comes-last': ['core/apply', "how === 'revived' && leases.holdsKeys", 'false'],
  'lingering-ack-is-answered': ['server/broker', 'await this.store.durable(mayLinger)', 'if (!mayLinger) await this.store.durable()'],
  'recalled-id-stays-taken': ['server/duplicates', 'recent.find(endOf(name)) !== 0', 'true'],
  'hand-over-ends-before-flush': ['server/carried-messages', 'await broker.send(message)', 'broker.send(message).catch(() => {})'],
  'remoting-commit-covers-other-queues': ['rocketmq/src/remoting/groups/commit-steps', 'progress.offsets.with(queue, offset)', 'progress.offsets.map((one) => Math.max(one, offset))', { knownSeeds: [12] }],
  'remoting-commit-acknowledges-retries': ['rocketmq/src/remoting/groups/committer', 'reader.deliveredTasks.has(task)', 'true', { knownSeeds: [4, 8] }],
  'remoting-late-commit-rewinds': ['rocketmq/src/remoting/groups/committer', 'commit.isRewind && isValid()', 'isValid()', { knownSeeds: [60, 16] }],
  'remoting-commit-undoes-replay': ['rocketmq/src/remoting/groups/committer', 'reader.moveCount ??= isReplaying ? -1 : subscription.moveCount', 'if (reader.queue >= 0) return false'],
  'remoting-offsets-miss-snapshot': ['core/snapshot', 'state.subscriptions.get(id)!.progress = progress', 'void [id, progress]', { knownSeeds: [16] }],
  'remoting-locks-are-forgotten': ['rocketmq/src/remoting/groups/queue-locks', 'if (locks?.some(Boolean)) this', 'if (locks === null) this', { knownSeeds: [12] }],
  'remoting-added-tag-is-passed': ['rocketmq/src/remoting/groups/queue-pull', "if (demand === 'current') return release", "if (demand === 'current') return undefined", { knownSeeds: [16] }],
  'remoting-send-back-is-not-flushed': ['rocketmq/src/remoting/groups/consumer-groups', 'this.#delayLevels)\n    await this.broker.store.durable()', 'this.#delayLevels)', { knownSeeds: [764] }],
  'remoting-pull-is-not-flushed': ['server/topic-reader', 'if (!store.isDurable) await store.durable()\n  const { firstSegment } = store.state', 'const { firstSegment } = store.state', { knownSeeds: [44] }],
  'remoting-retry-offset-ends-with-lease': ['core/apply', "if (kind !== 'release') subscription.retries", 'subscription.retries', { knownSeeds: [140, 224] }],
  'remoting-retry-offsets-miss-log': ['core/retry-places', 'if (places !== undefined)', 'if (places === null)'],
  'remoting-commit-covers-passed-retry': ['rocketmq/src/remoting/groups/retry-queue', 'if (!place.isReserved)', 'if (place === null)', { knownSeeds: [168] }],
  'remoting-growth-moves-keys': ['core/queue-layout', 'offset < end : hasKey(keptKeys, order)', 'offset < end : offset < end', { knownSeeds: [148, 80] }],
  'remoting-growth-misses-keys': ['server/topic-queues', 'keys.add(entryAt(loaded, offset).order)', 'void entryAt', { knownSeeds: [16] }],
  'remoting-retention-drops-uncommitted': ['core/backlog', 'ends[queueAt(topic, page, offset)]!', 'Math.max(...ends)', { knownSeeds: [12] }],
})
