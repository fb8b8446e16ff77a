/** What of two values a person has to read to see how they differ. */
import type { Changed } from '../src/api.ts'

/** Equal lines that are kept on each side of those that differ. */
const contextLines = 3

/** A list of rules with a line for each field; any other text as it is. */
export function spread(text: string): string {
  try {
    const value: unknown = JSON.parse(text)
    // Only where that loses nothing, such as the digits of a long number.
    return JSON.stringify(value) === text ? JSON.stringify(value, undefined, 2) : text
  } catch {
    return text
  }
}

export function excerptOf({ key, before, after }: Changed): Changed {
  if (before === null || after === null) return { key, before, after }
  const [one, other] = [spread(before).split('\n'), spread(after).split('\n')]
  const most = Math.min(one.length, other.length)
  let [head, tail] = [0, 0]
  while (head < most && one[head] === other[head]) head++
  while (head + tail < most && one.at(-1 - tail) === other.at(-1 - tail)) tail++
  const cut = (lines: string[]): string => {
    if (tail > contextLines) lines.splice(contextLines - tail, Infinity, '…')
    if (head > contextLines) lines.splice(0, head - contextLines, '…')
    return lines.join('\n')
  }
  return { key, before: cut(one), after: cut(other) }
}
