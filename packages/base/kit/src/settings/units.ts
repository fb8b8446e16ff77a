/** The spellings of durations and sizes, which all flags, variables and files share. */

type Scales = Readonly<Record<string, number>>

/** The units in which Settee prints durations, in ms. Every release reads them. */
export const durationUnits: Scales = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }
/** The units in which Settee prints sizes, in bytes. */
export const sizeUnits: Scales = { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30 }

const number = String.raw`([0-9]{1,15}(?:\.[0-9]{1,9})?|\.[0-9]{1,9})`
const durationPart = `${number} ?(ns|[uµμ]s|ms|s|m|h|d)`
const nanosecondsBelowMs: Scales = { ns: 1, us: 1000, µs: 1000, μs: 1000 }

/** Regular expressions, also for JSON Schema. */
export const durationPattern: string = `^(?:[0-9]{1,15}|(?:${durationPart} ?){1,8})$`
/** `16M` is left out, because it is 16 MiB to the JVM and 16,000,000 bytes to Kubernetes. */
export const sizePattern: string = `^${number} ?(?:[Bb]|([KkMmGgTt])(?:[Ii]|[Ii]?[Bb]))?$`

/**
 * Converts `1500`, `1.5s` or `1m30s` to ms, with fractions of a ms.
 * @returns undefined if the text is no duration.
 */
export function durationMsOf(text: string): number | undefined {
  if (!new RegExp(durationPattern).test(text)) return undefined
  if (/^\d+$/.test(text)) return Number(text)
  let nanoseconds = 0n
  for (const [, count, unit] of text.matchAll(new RegExp(durationPart, 'g')))
    nanoseconds += multiply(count!, nanosecondsBelowMs[unit!] ?? durationUnits[unit!]! * 1e6)
  return Number(nanoseconds / 1_000_000n) + Number(nanoseconds % 1_000_000n) / 1e6
}

/** Whether the text is a duration with a unit, so that it cannot be a count or a timestamp. */
export function isDuration(text: string): boolean {
  return /\D$/.test(text) && durationMsOf(text) !== undefined
}

/**
 * Converts `4096`, `16MiB`, `16Mi` or `1.5GB` to whole bytes. As in Spring and MOSN, a KB has 1024
 * bytes.
 * @returns undefined if the text is no size.
 */
export function sizeBytesOf(text: string): number | undefined {
  const [, count, prefix] = new RegExp(sizePattern).exec(text) ?? []
  if (count === undefined) return undefined
  if (prefix === undefined) return count.includes('.') ? undefined : Number(count)
  return Number(multiply(count, 1024 ** ('kmgt'.indexOf(prefix.toLowerCase()) + 1)))
}

/** Formats a value in the largest unit that divides it: `25s`. */
export function formatScaled(value: number, scales: Scales): string {
  const [unit, scale] = Object.entries(scales).findLast(
    ([, one]) => value >= one && value % one === 0,
  ) ?? ['', 1]
  return `${value / scale}${unit}`
}

/** Uses integers, because 1.1 * 1000 is not 1100 in floating point. */
function multiply(decimal: string, scale: number): bigint {
  const [whole, fraction = ''] = decimal.split('.')
  return (BigInt(whole! + fraction) * BigInt(scale)) / 10n ** BigInt(fraction.length)
}
