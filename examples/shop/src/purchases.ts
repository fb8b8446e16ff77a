/**
 * What is bought in a run: mostly purchases that succeed, about a fifth that the account service
 * must refuse or that take too long. The same seed gives the same purchases.
 */
import { createSeededRandom } from '@settee/kit'
import { sellerCount, type DatabaseName, type Purchase } from './contracts.ts'

const productCount = 40
const userCount = 60
const startQuantity = 1_000_000
const startBalance = 100_000_000
/** A poor user cannot pay anything. */
const poorUserCount = 10
/** More than a purchase may take, in ms. */
const slowPaymentMs = 6000

/** Of 40 purchases each fifth fails, not the first: one is too slow, one has a blocked card, six are poor. */
const cycleLength = 40
const failingPeriod = 5
const slowPlace = 19
const blockedPlace = 9

export function makePurchase(number: number, seed: number): Purchase {
  const random = createSeededRandom(seed * 1_000_003 + number)
  const place = number % cycleLength
  const isSlow = place === slowPlace
  const isPoor = !isSlow && place % failingPeriod === failingPeriod - 1
  // Slow purchases keep their rows for seconds: they have rows of their own.
  const row = isSlow ? `slow-${Math.floor(number / cycleLength) % productCount}` : undefined
  const userId =
    row ?? (isPoor ? `poor-${random.below(poorUserCount)}` : `user-${random.below(userCount)}`)
  return {
    orderId: `order-${seed}-${number}`,
    userId: place === blockedPlace ? 'blocked-0' : userId,
    productId: row ?? `product-${random.below(productCount)}`,
    quantity: 1 + random.below(5),
    paymentDelayMs: isSlow ? slowPaymentMs : 0,
  }
}

/** SQL that fills the shop. */
export const seedSql: Readonly<Record<DatabaseName, string>> = {
  order: '',
  shipping: insertAll(
    'sellers',
    Array.from({ length: sellerCount }, (_, i) => `(${i}, 0)`),
  ),
  stock: insertAll('stock', [
    ...rowsOf('product', productCount, (i) => `${listPriceOf(i)}, ${startQuantity}`),
    ...rowsOf('hot', 1, () => `100, ${startQuantity}`),
    ...rowsOf('slow', productCount, () => `100, ${startQuantity}`),
  ]),
  account: insertAll('accounts', [
    ...rowsOf('user', userCount, () => String(startBalance)),
    ...rowsOf('slow', productCount, () => String(startBalance)),
    ...rowsOf('blocked', 1, () => String(startBalance)),
    ...rowsOf('poor', poorUserCount, () => '0'),
  ]),
}

export const startTotals: { readonly quantity: number; readonly balance: number } = {
  quantity: (2 * productCount + 1) * startQuantity,
  balance: (userCount + productCount + 1) * startBalance,
}

function listPriceOf(index: number): number {
  return 100 + index * 10
}

/** What a piece must cost during the sale. */
export function salePriceOf(productId: string): number {
  const [name, index] = productId.split('-')
  return (listPriceOf(name === 'product' ? Number(index) : 0) * 9) / 10
}

function rowsOf(name: string, count: number, values: (i: number) => string): string[] {
  return Array.from({ length: count }, (_, i) => `('${name}-${i}', ${values(i)})`)
}

function insertAll(table: string, rows: readonly string[]): string {
  return `INSERT INTO ${table} VALUES ${rows.join(', ')}`
}
