/** Deliberate bugs, each of which the simulation must catch. */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['mq'], {
  'no-batch-after-blocks': ['database/block-writer', "await this.#attempts.run('write', confirm)", ''],
  'blocks-not-found-again': ['database/block-writer', '.isSupersetOf(blocks)', ''],
  'gaps-not-stored': ['database/block-writer', 'numbers.add(blockAt(at))', ';'],
  'open-file-deleted': ['database/block-writer', ' && !this.#holdCounts.has(id)', '', { knownSeeds: [22] }],
  'leftovers-stay': ['database/block-writer', '#hasListedFiles = false', '#hasListedFiles = true'],
  'load-misses-write': ['database/file-reader', 'this.#loads.add(copy)', '', { knownSeeds: [13] }],
  'absent-without-fence': ['database/file-reader', '[false, true]', '[false]'],
  'merge-forgets-later-writes': ['database/file-machine', 'write.index > index', 'false'],
})
