/** Bodies of 1 KiB of JSON. Their ids and amounts are random, so that they compress like real ones. */
import { randomBytes, randomInt, randomUUID } from 'node:crypto'

export interface Order {
  readonly sequence: number
  readonly id: string
}

const bodyBytes = 1024
const words =
  'oak linen sofa lamp walnut grey table wool green shelf north park mill river lake hill'.split(
    ' ',
  )
/** Made in advance, so that no system is charged for them. No batch holds the same one twice. */
const orders = Array.from({ length: 4096 }, createOrder)

export function orderOf(sequence: number): Order {
  return { ...orders[sequence % orders.length]!, sequence }
}

function createOrder(): Order {
  const order = {
    sequence: 100_000,
    id: randomUUID(),
    placedAt: new Date(Date.now() - randomInt(1e9)).toISOString(),
    customer: { id: randomUUID(), name: pickWords(2), email: `${randomInt(1e9)}@example.com` },
    address: { street: pickWords(3), city: pickWords(1), postcode: String(randomInt(1e5)) },
    payment: { method: 'card', currency: 'EUR', reference: randomBytes(18).toString('base64url') },
    items: Array.from({ length: 4 }, () => ({
      productId: randomUUID(),
      title: pickWords(3),
      quantity: randomInt(1, 9),
      priceCents: randomInt(1e5),
    })),
    note: '',
  }
  order.note = pickWords(60).slice(0, bodyBytes - JSON.stringify(order).length)
  return order
}

function pickWords(count: number): string {
  return Array.from({ length: count }, () => words[randomInt(words.length)]).join(' ')
}
