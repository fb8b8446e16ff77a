/** The address patterns of RocketMQ's whitelists, such as `10.1.2-5.*` and `10.1.0.{7,9}`. */
import { BlockList, isIP } from 'node:net'

type AddressRange = readonly [first: string, last: string]

const everyAddress: readonly AddressRange[] = [
  ['0.0.0.0', '255.255.255.255'],
  ['::', `${'ffff:'.repeat(7)}ffff`],
]

/** Returns undefined if the pattern is not valid. */
export function parseAddressPattern(pattern: string): readonly AddressRange[] | undefined {
  if (pattern === '') return []
  if (['*', '*.*.*.*', '*:*:*:*:*:*:*:*'].includes(pattern)) return everyAddress
  const ranges = /[*-]/.test(pattern) ? [parseRange(pattern)] : parseList(pattern)
  return ranges.every((range) => range?.every((address) => isIP(address) !== 0))
    ? (ranges as AddressRange[])
    : undefined
}

function parseList(pattern: string): AddressRange[] {
  const [, prefix = '', list = pattern] = /^([^{]+[.:])\{(.+)\}$/.exec(pattern) ?? []
  const items = list.replace(/,$/, '').split(',')
  return items.map((item) => [prefix + item.trim(), prefix + item.trim()])
}

/** As in RocketMQ, the parts after the first wildcard or range match every value. */
function parseRange(pattern: string): AddressRange | undefined {
  const [separator, max, partCount] = pattern.includes(':') ? [':', 'ffff', 8] : ['.', '255', 4]
  const parts = pattern.split(separator)
  const index = parts.findIndex((part) => /[*-]/.test(part))
  const [head, tail] = [parts.slice(0, index).join(separator), parts.slice(index + 1)]
  const [, first, last] = /^(\w+)-(\w+)$/.exec(parts[index]!.replace(/^\*$/, `0-${max}`)) ?? []
  const isTailValid =
    separator === '.'
      ? parts.length === 4 && tail.every((part) => /^[\d*-]+$/.test(part))
      : parts.length <= 8 && (tail.length === 0 || (tail.join() === '*' && parts[index] !== '*'))
  if (!isTailValid || !(Number(`0x${first}`) <= Number(`0x${last}`))) return undefined
  const restCount = head.includes('::') ? tail.length : partCount - index - 1
  const complete = (value: string, rest: string): string =>
    head + separator + value + (separator + rest).repeat(restCount)
  return [complete(first!, '0'), complete(last!, max)]
}

export function createAddressMatcher(patterns: readonly string[]): (ip: string) => boolean {
  const ranges = patterns.flatMap((pattern) => parseAddressPattern(pattern) ?? [])
  if (ranges.length === 0) return () => false
  const list = new BlockList()
  for (const [first, last] of ranges) list.addRange(first, last, familyOf(first))
  return (ip) => list.check(ip, familyOf(ip))
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return address.includes(':') ? 'ipv6' : 'ipv4'
}
