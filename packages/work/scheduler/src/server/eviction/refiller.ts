/** With eviction turned off, copies the histories of woken firings back into the journal. */
import { isSetteeError } from '@settee/kit/internal'
import type { Content } from '../../core/commands.ts'
import { listFiringsWithRows } from '../../core/eviction/snapshot.ts'
import type { Firing } from '../../core/state.ts'
import type { EvictionPorts } from './ports.ts'
import type { RowCollector } from './row-collector.ts'
import type { RowReader } from './row-reader.ts'

export interface RefillerPorts extends EvictionPorts {
  readonly reader: RowReader
  readonly collector: RowCollector
}

/** In characters. A longer item has a command of its own. */
const maxBatchLength = 2 ** 18
const itemOverhead = 100

export class Refiller {
  readonly #ports: RefillerPorts
  /** Whether a firing in memory may have rows. */
  isNeeded = true
  #isBusy = false

  constructor(ports: RefillerPorts) {
    this.#ports = ports
  }

  async sweep(): Promise<void> {
    const { host, reader, isRunning } = this.#ports
    const isWanted = () => isRunning() && host.limits.evictAfterMs === 0
    if (this.#isBusy || !this.isNeeded || !isWanted()) return
    this.#isBusy = true
    const firings = [...listFiringsWithRows(host.state)]
    this.isNeeded = firings.length > 0
    const queue = firings.filter((firing) => reader.isLoaded(firing))
    try {
      while (queue.length > 0 && isWanted()) {
        const writes: Promise<unknown>[] = []
        for (let room = maxBatchLength; room > 0 && queue.length > 0;) {
          const firing = queue.pop()!
          if (firing.history!.rows === undefined) continue
          const { content, length } = planRefill(firing)
          room -= length
          writes.push(this.#refill(firing, content).then((isLeft) => isLeft && queue.push(firing)))
        }
        await Promise.all(writes)
      }
    } catch (error) {
      if (!isSetteeError(error)) throw error
    }
    this.#isBusy = false
  }

  /** Returns whether more is left to copy. */
  async #refill(firing: Firing, content: Content<'refill'>): Promise<boolean> {
    const { host, reader, collector } = this.#ports
    const refs = [firing.history!.rows!, ...reader.partsOf(firing)]
    if ((await host.writer.submit('refill', content)) === 0) return false
    if (content.payload !== undefined) collector.drop(firing, refs)
    return content.payload === undefined
  }
}

function planRefill(firing: Firing): { content: Content<'refill'>; length: number } {
  const { entries, signals, rows } = firing.history!
  const { write, entryCount: entryEnd, signalCount: signalEnd } = rows!
  let length = 0
  const fits = (text: string): boolean => {
    if (length > 0 && length + text.length > maxBatchLength) return false
    length += text.length + itemOverhead
    return true
  }
  let [entryStart, signalStart] = [entryEnd, signalEnd]
  while (entryStart > 0 && fits(entries[entryStart - 1]!)) entryStart--
  while (signalStart > 0 && fits(signals[signalStart - 1]!.text)) signalStart--
  const isLast = entryStart + signalStart === 0 && fits(firing.payload)
  // prettier-ignore
  const content = {
    job: firing.job.name, firing: firing.id, write,
    entryEnd, entries: entries.slice(entryStart, entryEnd),
    signalEnd, signals: signals.slice(signalStart, signalEnd),
    payload: isLast ? firing.payload : undefined,
  }
  return { content, length }
}
