/** Keeps suspended workflows in memory, so that a wake need not replay a long history. */
import type { HistoryChannel } from '@settee/durable/internal/runner'
import type { Instance } from './instance.ts'

const maxInstances = 500
/** In characters of entries and signals. The newest instance is kept whatever its size. */
const maxTotalLength = 2 ** 25

export class InstanceCache {
  /** By the id of the firing, the least recently used first. */
  readonly #instances = new Map<number, Instance>()
  readonly #minEntries: number
  #totalLength = 0

  constructor(minEntries: number) {
    this.#minEntries = minEntries
  }

  put(firingId: number, instance: Instance): void {
    const { entryCount, finish, requests } = instance.history
    // A workflow that has had a request is likely to get the next one soon.
    const isCheap = entryCount < this.#minEntries && requests === undefined
    if (isCheap || finish !== undefined || instance.fault !== undefined) return
    this.#take(firingId)
    for (const oldest of this.#instances.keys()) {
      const hasRoom = this.#totalLength + lengthOf(instance) <= maxTotalLength
      if (hasRoom && this.#instances.size < maxInstances) break
      this.#take(oldest)
    }
    this.#instances.set(firingId, instance)
    this.#totalLength += lengthOf(instance)
  }

  has(firingId: number): boolean {
    return this.#instances.has(firingId)
  }

  /**
   * Returns the instance, with all that other workers have added since. Returns undefined unless the
   * stored history begins with the instance's entries, because its last checkpoint may have been lost.
   */
  async resume(channel: HistoryChannel): Promise<Instance | undefined> {
    const { firingId, signalCount } = channel.attempt.start.history!
    const instance = this.#take(firingId)!
    const { unsaved, signals } = instance
    if (instance.identity.id !== channel.attempt.start.key || signalCount < signals.length)
      return undefined
    const lastSaved = unsaved.lastSaved === undefined ? [] : [unsaved.lastSaved]
    const expected = [...lastSaved, ...unsaved.nextBatch().entries]
    const tail = await channel.load(unsaved.savedCount - lastSaved.length, signals.length)
    if (expected.some((text, i) => text !== tail.entries[i])) return undefined
    unsaved.confirmBatch()
    instance.driver = channel
    instance.addSignals(tail.signals)
    instance.onSaved()
    return (await instance.load(tail.entries.slice(expected.length))) ? instance : undefined
  }

  #take(firingId: number): Instance | undefined {
    const instance = this.#instances.get(firingId)
    if (instance !== undefined) this.#totalLength -= lengthOf(instance)
    this.#instances.delete(firingId)
    return instance
  }
}

function lengthOf({ unsaved, signalsLength, payloadLength }: Instance): number {
  return unsaved.totalLength + signalsLength + payloadLength
}
