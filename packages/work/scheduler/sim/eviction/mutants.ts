/** Planted bugs. The simulation must catch each one, which shows that its checks are effective. */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['scheduler'], {
  'command-before-row': ['server/eviction/evictor', "await failures.watch('write', store.put(rows))", "void failures.watch('write', store.put(rows)).catch(() => {})"],
  'evicts-despite-change': ['core/eviction/transitions', 'if (firing === undefined || !canEvict(firing) || dueAtOf(firing) !== dueAt) return 0', 'if (firing === undefined) return 0', { knownSeeds: [17] }],
  'forgets-signal-ids': ['core/eviction/head', '[] : [...history.signalIds]', '[] : []'],
  'starts-before-load': ['server/eviction/eviction', 'return this.#reader.isLoaded(firing)', 'return true'],
  'drops-inbox': ['core/eviction/transitions', 'else if (!isCancelled) addSignal', 'else if (false) addSignal'],
  'snapshot-forgets-inbox': ['core/eviction/snapshot', 'for (const one of deliveries) addToInbox', 'for (const one of []) addToInbox'],
  'new-leader-ignores-inbox': ['server/eviction/eviction', 'of state.stubs.inboxes) this', 'of []) this'],
  'snapshot-has-loaded-data': ['core/snapshot', 'withoutRows(whole)', 'whole'],
  'size-depends-on-load': ['core/firings', 'payloadLengthOf(firing) + trace', 'firing.payload.length + trace'],
  'new-leader-loses-timers': ['server/eviction/eviction', '    this.#timers.reset()\n', ''],
  'cancel-misses-stubs': ['core/eviction/transitions', 'table.cancelledUpTo = state.lastFiringId', ''],
  'collects-rows-in-flight': ['server/eviction/row-collector', 'this.#writing = new Set(ids)', ''],
  'collects-parts': ['server/eviction/row-collector', '!row.parts.some(({ write }) => write === writeId)', 'true'],
  'keeps-orphans': ['server/eviction/row-collector', 'if (keys.length > 0) await this.#check(keys)', ''],
  'archive-holds-no-rows': ['server/eviction/eviction', 'yield* listHeld()', 'yield* []'],
  'never-heals': ['server/eviction/waker', '    void this.#retry()\n', '', { knownSeeds: [55] }],
  'packs-despite-change': ['core/blocks/transitions', 'versionOf(firing) === versions[i]', 'true'],
  'tail-overtakes-blocks': ['server/eviction/eviction', 'this.blocks.lines.admit(firing)', 'true'],
  'collects-blocks-in-flight': ['server/eviction/row-collector', ' || this.writingBlocks.has(id)', ''],
  'cancel-keeps-packed-keys': ['core/blocks/transitions', 'if (job!.keys?.byFiring.size) releaseKeys(state, block)', ';'],
  'refill-skips-payload': ['core/eviction/transitions', 'firing!.payload = payload', ''],
})
