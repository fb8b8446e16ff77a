/**
 * Guesses from the name of a topic or group which application it belongs to. The client cannot
 * tell: RocketMQ's consumers state no application, their addresses change with every pod, and
 * release 0.3.0 stored no creator.
 */

/** A UUID, a hash, or a suffix of Kubernetes, which has no vowels. Each may lack a digit. */
const randomPart =
  /[\da-f]{8}(?:[-_]?[\da-f]{4}){3}[-_]?[\da-f]{12}(?![\da-f])|(?<![\da-z])(?:[\da-f]{8,}|[\db-df-hj-np-tv-xz]{5,})(?![\da-z])/gi

/** The name with `0` for each generated part: `cache-0` for `cache-7f9c4d5b6-xkqzp`. */
export function patternOf(name: string): string {
  return name
    .replace(/^%DLQ%/, '')
    .split('%2E')
    .map((part) => part.replace(randomPart, '0').replace(/\d+/g, '0'))
    .join('.')
    .replace(/0(?:[-_.]0)+/g, '0')
}

/** The part of a name before its first generated word, or else before its last word. */
export function familyOf(name: string): string {
  const words = patternOf(name).split(/(?=[-_|%.])/)
  const index = words.findIndex((word) => word.includes('0'))
  if (index === 0) return words[0]!.replace(/0.*/, '') || '0'
  return (words.slice(0, index).join('') || words[0]!).replaceAll('.', '%2E')
}
