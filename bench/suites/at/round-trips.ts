/**
 * Counts the round trips that an operation waits for in series. Relays delay every request, and the
 * operation takes that delay once for each such round trip. Background traffic adds nothing.
 */
import { quantilesOf } from '@settee/bench'
import { startRelay } from '@settee/test-support/relay'

const delayMs = 40
const sampleCount = 15

export class RoundTripCounter {
  #isDelaying = false

  /** Returns the port of a relay to the port `target`. */
  async relay(stack: AsyncDisposableStack, target: number): Promise<number> {
    const relay = await startRelay(stack, target, {
      filterRequest: (bytes, connection) => {
        if (!this.#isDelaying) return bytes
        setTimeout(() => connection.target.write(bytes), delayMs)
        return undefined
      },
    })
    return relay.port
  }

  /** Call this once. `operate` must use only the relays. */
  async count(operate: () => Promise<unknown>): Promise<number> {
    const usualMs = await measureMedianMs(operate)
    this.#isDelaying = true
    return Math.round(((await measureMedianMs(operate)) - usualMs) / delayMs)
  }
}

async function measureMedianMs(operate: () => Promise<unknown>): Promise<number> {
  const timesMs = new Float64Array(sampleCount)
  for (let i = 0; i < sampleCount; i++) {
    const startMs = performance.now()
    await operate()
    timesMs[i] = performance.now() - startMs
  }
  return quantilesOf(timesMs).p50Ms!
}
