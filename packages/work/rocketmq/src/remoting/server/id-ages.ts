/**
 * Recognises an id that was generated long before its send. The queue may have forgotten such an id,
 * while a consumer's barrier still knows it. The Java and Go clients generate ids in hexadecimal:
 *
 *     | process (10 or 22 bytes) | ms since the start of the local month (4) | counter (2) |
 *
 * The send time less those ms is therefore the start of the month, plus the age of the id.
 */

const hourMs = 3_600_000
/** Below the ten minutes for which the queue remembers every id. */
const maxNewAgeMs = 5 * 60_000
const maxZoneOffsetMs = 15 * hourMs
const maxProcesses = 50_000

export class IdAges {
  /** The start of the month in the time zone of each process, learnt from its youngest id. */
  readonly #monthStarts = new Map<string, number>()

  /** False if the age is unknown. */
  isOld(id: string, bornAt: number): boolean {
    if (id.length !== 32 && id.length !== 56) return false
    const process = id.slice(0, -12)
    const start = bornAt - Number.parseInt(id.slice(-12, -4), 16)
    const known = this.#monthStarts.get(process)
    const ageMs = start - (known ?? -Infinity)
    if (Math.abs(ageMs) <= maxNewAgeMs) return false
    const isSameMonth = Math.abs(ageMs) <= 2 * maxZoneOffsetMs
    const isBetter = isSameMonth ? ageMs < 0 : ageMs > 0
    if (!isBetter || !isMonthStart(start)) return known !== undefined
    if (this.#monthStarts.size >= maxProcesses) this.#monthStarts.clear()
    // A slice would keep all properties of the request in memory.
    this.#monthStarts.set(Buffer.from(process).toString(), start)
    return false
  }
}

/** Whether a month starts at this time in some time zone. */
function isMonthStart(time: number): boolean {
  const monthAt = (offsetMs: number): number => new Date(time + offsetMs).getUTCMonth()
  return Number.isFinite(time) && monthAt(-maxZoneOffsetMs) !== monthAt(maxZoneOffsetMs)
}
