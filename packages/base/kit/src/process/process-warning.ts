/**
 * Emits process warnings, which Node writes to stderr, when no logger is installed. They are
 * rate-limited, so that a failure that recurs a thousand times a second does not fill the disk.
 */
import { inspect } from 'node:util'
import { systemClock, type Clock } from '../time/clock.ts'
import { describeEntry } from '../telemetry/log-fields.ts'
import { printable } from '../text/printable.ts'

/**
 * Further warnings in the same second are only counted. The next emitted warning gives the count.
 */
const maxPerSecond = 10
/** Longest text of a warning and of its detail, in characters. */
const maxLength = 8192

/**
 * Creates a function that emits at most ten warnings per second.
 *
 * @param type the name of the warnings, such as `SetteeRpcWarning`.
 */
export function createProcessWarning(
  type: string,
  clock: Clock = systemClock,
): (error: unknown, fields?: Readonly<Record<string, unknown>>) => void {
  let startMs = -Infinity
  let count = 0
  return (error, fields) => {
    const nowMs = clock.monotonic()
    const omittedCount = Math.max(0, count - maxPerSecond)
    const isNewSecond = nowMs - startMs >= 1000
    if (!isNewSecond && ++count > maxPerSecond) return
    if (isNewSecond) {
      startMs = nowMs
      count = 1
    }
    const entry = describeEntry(error, fields)
    const message = printable(entry.message.slice(0, maxLength))
    const omittedNote =
      isNewSecond && omittedCount > 0 ? ` (${omittedCount} earlier warnings were omitted)` : ''
    const { error: described, ...values } = entry.fields as { error?: { cause?: unknown } }
    const detailValues = [error instanceof Error ? described?.cause : described, values]
    // The copy has ordinary prototypes, which `inspect` does not print.
    const texts = structuredClone(detailValues)
      .filter((one) => Object.keys(one ?? {}).length > 0)
      .map((one) => inspect(one, { depth: null }))
    const detail = printable(texts.join('\n').slice(0, maxLength))
    process.emitWarning(message + omittedNote, { type, ...(detail !== '' && { detail }) })
  }
}
