/** Reads and writes the header `grpc-timeout`. It has its own entry point, which loads nothing else. */

const unitsMs: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
}
const zeroCode = 48
/** A sender may write at most eight digits. */
export const maxTimeoutCount = 99_999_999

/** Returns the timeout in ms, or undefined if the text is malformed. */
export function parseTimeout(text: string): number | undefined {
  const digitCount = text.length - 1
  if (digitCount < 1) return undefined
  let count = 0
  for (let i = 0; i < digitCount; i++) {
    const digit = text.charCodeAt(i) - zeroCode
    if (digit < 0 || digit > 9) return undefined
    count = count * 10 + digit
  }
  const unitMs = unitsMs[text[digitCount]!]
  return unitMs === undefined ? undefined : count * unitMs
}

/** Rounds up, to at least 1 ms, because a server refuses a timeout of zero. */
export function formatTimeout(timeoutMs: number): string {
  const wholeMs = Math.max(Math.ceil(timeoutMs), 1)
  if (wholeMs <= maxTimeoutCount) return `${wholeMs}m`
  return `${Math.min(Math.ceil(wholeMs / 1000), maxTimeoutCount)}S`
}
