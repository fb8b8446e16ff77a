/**
 * Deliberate bugs. The simulation must catch each one; otherwise a passing run would prove nothing.
 */
import { importSimulation, type SimulateSeed } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: Readonly<Record<string, readonly [file: string, from: string, to: string]>> = {
  'added-tag-is-filtered': ['server/tag-rollouts', 'unionOf([policy.tags, tags])', 'policy.tags'],
  'removed-tag-is-dropped': ['server/tag-rollouts', 'rollout.narrowAt = subscription.topic.end', 'rollout.narrowAt = 0'],
  'suspects-come-together': ['server/dispatcher', 'this.#isolator.setAside(subscription, task)', 'false'],
  'lingering-ack-is-answered': ['server/broker', 'await this.store.durable(mayLinger)', 'if (!mayLinger) await this.store.durable()'],
  'recalled-id-stays-taken': ['server/duplicates', 'recent.find(endOf(name)) !== 0', 'true'],
  'hand-over-ends-before-flush': ['server/carried-messages', 'await broker.send(message)', 'broker.send(message).catch(() => {})'],
}

/** @param name the bug to plant; undefined loads the unchanged code. */
export function loadSimulation(name?: string): Promise<SimulateSeed> {
  return importSimulation('mq', mutants, name)
}
