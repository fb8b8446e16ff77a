/**
 * Generates the purchases of a run. Most succeed; about a fifth are rejected by the account service
 * or time out. The same seed gives the same purchases.
 */
import { createSeededRandom } from '@settee/kit'
import { sellerCount, type DatabaseName, type Purchase } from './contracts.ts'

const productCount = 40
const userCount = 60
const startQuantity = 1_000_000
const startBalance = 100_000_000
/** Users with a balance of 0. */
const poorUserCount = 10
/** The delay of a slow payment, in ms. It is longer than the timeout of a purchase. */
const slowPaymentMs = 6000

/**
 * Every fifth purchase fails. Of 40 purchases, one times out, one has a blocked card and six come
 * from users without enough money.
 */
const cycleLength = 40
const failingPeriod = 5
const slowPosition = 19
const blockedPosition = 9

/** Every second purchase comes from a saved cart, until the carts are used up. */
export const cartIds: readonly string[] = Array.from({ length: 500 }, (_, i) => `cart-${i}`)
export const cartOptions: readonly string[] = ['gift wrap', 'greeting card']

export function makePurchase(number: number, seed: number): Purchase {
  const random = createSeededRandom(seed * 1_000_003 + number)
  const cyclePosition = number % cycleLength
  const isSlow = cyclePosition === slowPosition
  const isPoor = !isSlow && cyclePosition % failingPeriod === failingPeriod - 1
  // Slow purchases hold their locks for seconds, so they use separate rows.
  const row = isSlow ? `slow-${Math.floor(number / cycleLength) % productCount}` : undefined
  const userId =
    row ?? (isPoor ? `poor-${random.below(poorUserCount)}` : `user-${random.below(userCount)}`)
  return {
    orderId: `order-${seed}-${number}`,
    userId: cyclePosition === blockedPosition ? 'blocked-0' : userId,
    productId: row ?? `product-${random.below(productCount)}`,
    quantity: 1 + random.below(5),
    cartId: number % 2 === 0 ? cartIds[number / 2] : undefined,
    paymentDelayMs: isSlow ? slowPaymentMs : 0,
  }
}

/** The SQL that seeds each database. */
export const seedSql: Readonly<Record<DatabaseName, string>> = {
  order: '',
  shipping: insertAll(
    'sellers',
    Array.from({ length: sellerCount }, (_, i) => `(${i}, 0)`),
  ),
  stock: [
    insertAll('stock (product_id, price, quantity)', [
      ...rowsOf('product', productCount, (i) => `${listPriceOf(i)}, ${startQuantity}`),
      ...rowsOf('hot', 1, () => `100, ${startQuantity}`),
      ...rowsOf('slow', productCount, () => `100, ${startQuantity}`),
    ]),
    insertAll(
      'carts',
      cartIds.map((id) => `('${id}')`),
    ),
    insertAll(
      'cart_options',
      cartIds.flatMap((id) => cartOptions.map((name) => `('${id}', '${name}')`)),
    ),
  ].join(';'),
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

/** Returns the expected unit price during the sale. */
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
