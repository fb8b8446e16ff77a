/** Exact arithmetic on the texts of decimal numbers, with the servers' scales and rounding. */

/** The number `units / 10 ** scale`. */
export interface Decimal {
  readonly units: bigint
  readonly scale: number
}

/** False for PostgreSQL's NaN and infinities. */
function isFiniteText(text: string): boolean {
  return text.at(-1)! <= '9'
}

export function parseDecimal(text: string): Decimal {
  const [whole, fraction = ''] = text.split('.')
  return { units: BigInt(whole! + fraction), scale: fraction.length }
}

export function formatDecimal({ units, scale }: Decimal): string {
  const digits = String(units < 0n ? -units : units).padStart(scale + 1, '0')
  const text = scale === 0 ? digits : `${digits.slice(0, -scale)}.${digits.slice(-scale)}`
  return units < 0n ? `-${text}` : text
}

function unitsAt({ units, scale }: Decimal, largerScale: number): bigint {
  return units * 10n ** BigInt(largerScale - scale)
}

/** As in PostgreSQL, NaN equals itself and is larger than all other values. */
export function compareDecimals(one: string, other: string): number {
  if (one === other) return 0
  if (one === 'NaN' || other === 'NaN') return one === 'NaN' ? 1 : -1
  if (!isFiniteText(one)) return Math.sign(Number(one))
  if (!isFiniteText(other)) return -Math.sign(Number(other))
  // Rounding to doubles can make two numbers equal, but cannot reverse their order.
  const roughOrder = Math.sign(Number(one) - Number(other))
  if (roughOrder) return roughOrder
  const [left, right] = [parseDecimal(one), parseDecimal(other)]
  const scale = Math.max(left.scale, right.scale)
  return Math.sign(Number(unitsAt(left, scale) - unitsAt(right, scale)))
}

/** The sum has the largest scale of its addends. */
export function addDecimals(texts: readonly string[]): string {
  const special = texts.filter((text) => !isFiniteText(text))
  if (special.length > 0) return String(special.reduce((sum, text) => sum + Number(text), 0))
  const addends = texts.map(parseDecimal)
  const scale = addends.reduce((max, one) => Math.max(max, one.scale), 0)
  return formatDecimal({
    units: addends.reduce((sum, one) => sum + unitsAt(one, scale), 0n),
    scale,
  })
}

/** Rounds half away from zero, or else truncates. */
function divide(sum: Decimal, count: bigint, scale: number, isRounded: boolean): string {
  const halves = (2n * sum.units * 10n ** BigInt(scale)) / (count * 10n ** BigInt(sum.scale))
  return formatDecimal({ units: halves / 2n + (isRounded ? halves % 2n : 0n), scale })
}

/**
 * The server computes a quotient in blocks of nine digits. If the result's scale fills the last
 * block, there is no further digit by which to round.
 */
export function averageAsMysql(sum: string, count: bigint, scale: number): string {
  return divide(parseDecimal(sum), count, scale, scale % 9 !== 0)
}

/** The server chooses a scale that gives at least 16 significant digits (`select_div_scale`). */
export function averageAsPostgres(sum: string, count: bigint): string {
  if (!isFiniteText(sum)) return sum
  const dividend = parseDecimal(sum)
  const [top, bottom] = [toBase10000(dividend), toBase10000({ units: count, scale: 0 })]
  const weight = top.weight - bottom.weight - Number((top.digits[0] ?? 0) <= bottom.digits[0]!)
  return divide(dividend, count, Math.min(Math.max(16 - 4 * weight, dividend.scale), 1000), true)
}

/** PostgreSQL's digits, without zeros at either end. `weight` is the power of the first digit. */
export function toBase10000(value: Decimal): { digits: number[]; weight: number } {
  if (value.units === 0n) return { digits: [], weight: 0 }
  const fractionCount = Math.ceil(value.scale / 4)
  const text = String(unitsAt(value, 4 * fractionCount)).replace('-', '')
  const digits = text
    .padStart(4 * Math.ceil(text.length / 4), '0')
    .match(/.{4}/g)!
    .map(Number)
  return {
    digits: digits.slice(0, digits.findLastIndex(Boolean) + 1),
    weight: digits.length - fractionCount - 1,
  }
}
