/**
 * Deliberate bugs. The simulation must catch each one; otherwise a passing run would prove nothing.
 */
import { importSimulation, type SimulateSeed } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: Readonly<Record<string, readonly [file: string, from: string, to: string]>> = {
  'added-tag-is-filtered': ['server/tag-rollouts', 'unionOf([policy, selection])', 'policy'],
  'tags-are-lost-beside-a-filter': ['core/selection', 'filters ?? formatTagFilter(tags)', 'filters ?? []'],
  'filter-is-not-applied': ['server/dispatcher', '!selects(selection, message)', '!selects({ tags: selection.tags }, message)'],
  'removed-tag-is-dropped': ['server/tag-rollouts', 'rollout.narrowAt = subscription.topic.end', 'rollout.narrowAt = 0'],
  'suspects-come-together': ['server/dispatcher', 'this.#isolator.setAside(subscription, task)', 'false'],
  'recalled-id-stays-taken': ['server/duplicates', 'recent.find(endOf(name)) !== 0', 'true'],
}

/** @param name the bug to plant; undefined loads the unchanged code. */
export function loadSimulation(name?: string): Promise<SimulateSeed> {
  return importSimulation('mq', mutants, name)
}
