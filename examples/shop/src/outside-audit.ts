/**
 * The audit of what leaves the house: the orders against the books of bank and couriers. Each order
 * has one of a few allowed stories, and nothing else has any.
 */
import { sleep } from '@settee/kit'
import { callApi } from './call-api.ts'
import type { Databases } from './databases.ts'
import type { Hold } from './outside/card-bank.ts'
import type { Booking } from './outside/couriers.ts'
import { courierWaitMs } from './services/delivery.ts'

export interface PaymentAudit {
  readonly counts: Readonly<Record<Hold['state'], number>>
  /** Still held, or charged twice, never, wrongly or without an order; at most ten. */
  readonly wronglyCharged: readonly string[]
}

export interface DeliveryAudit {
  readonly deliveredCount: number
  readonly compensatedCount: number
  /** Neither done nor compensated exactly once, or without an order; at most ten. */
  readonly wronglyDelivered: readonly string[]
}

type Fact = readonly [orderId: unknown, what: string]

const delivered = 'courier came, ordered, packed, sent'
const compensated = 'courier cancelled, ordered, packed, unpacked'
const waitLimitMs = 120_000
/** Couriers and control plane have a clock each. */
const clockSlackMs = 500
const pollMs = 200

/** For when no transaction is in doubt. */
export async function auditPayments(
  databases: Databases,
  holds: ReadonlyMap<string, Hold>,
): Promise<PaymentAudit> {
  const orders = await databases.query('order', 'SELECT order_id, amount FROM orders')
  const facts = orders.map((row): Fact => [row['order_id'], `ordered ${Number(row['amount'])}`])
  const counts = { held: 0, charged: 0, released: 0, declined: 0 }
  for (const { reference, state, amount } of holds.values()) {
    counts[state]++
    if (state === 'held' || state === 'charged') facts.push([reference, `${state} ${amount}`])
  }
  const isRight = (story: string): boolean => /^charged (\d+), ordered \1$/.test(story)
  return { counts, wronglyCharged: findWrong(storiesOf(facts), isRight) }
}

/** For after {@link waitOutDeliveries}. */
export async function auditDeliveries(
  databases: Databases,
  bookings: ReadonlyMap<string, Booking>,
): Promise<DeliveryAudit> {
  const orders = await databases.query('order', 'SELECT order_id FROM orders')
  const scans = await databases.query('shipping', 'SELECT order_id, scan FROM parcel_scans')
  const stories = storiesOf([
    ...orders.map((row): Fact => [row['order_id'], 'ordered']),
    ...scans.map((row): Fact => [row['order_id'], String(row['scan'])]),
    ...Array.from(bookings, ([id, booking]): Fact => [id, `courier ${fateOf(booking)}`]),
  ])
  return {
    deliveredCount: stories.filter(([, story]) => story === delivered).length,
    compensatedCount: stories.filter(([, story]) => story === compensated).length,
    wronglyDelivered: findWrong(stories, (story) => story === delivered || story === compensated),
  }
}

/** For when all messages are handled. @returns how many sagas are still open after two minutes. */
export async function waitOutDeliveries(httpUrl: string, signal: AbortSignal): Promise<number> {
  const endMs = performance.now() + waitLimitMs
  for (;;) {
    signal.throwIfAborted()
    const { count } = await callApi<{ count: number }>(httpUrl, 'saga/sagas?only=open&limit=1')
    if (count === 0 || performance.now() > endMs) return count
    await sleep(pollMs)
  }
}

/** The wait begins after the booking, so a courier who was heard that early must get the parcel. */
function fateOf({ isCancelled, hasCome, answeredAfterMs = Infinity }: Booking): string {
  if (!isCancelled) return hasCome ? 'came' : 'booked'
  return answeredAfterMs < courierWaitMs - clockSlackMs ? 'ignored' : 'cancelled'
}

/** All facts of an order as one, in the order of the alphabet. */
function storiesOf(facts: readonly Fact[]): readonly Fact[] {
  const byOrder = Map.groupBy(facts, ([orderId]) => orderId)
  return Array.from(byOrder, ([orderId, own]) => {
    const told = own.map(([, what]) => what)
    return [orderId, told.toSorted().join(', ')]
  })
}

function findWrong(stories: readonly Fact[], isRight: (story: string) => boolean): string[] {
  const wrong = stories.filter(([, story]) => !isRight(story))
  return wrong.slice(0, 10).map(([orderId, story]) => `${String(orderId)} (${story})`)
}
