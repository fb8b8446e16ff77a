/** Compares the tables of the template `single` with the orders that its callers saw accepted. */
import type pg from 'pg'
import type { Order } from '../../templates/single/src/checkout.ts'

export interface Evidence {
  readonly accepted: readonly Order[]
  /** The idempotency key of each run of a handler. */
  readonly runs: readonly string[]
  /** The job fires every second. It must have fired up to this time, in ms since 1970. */
  readonly endedAt: number
}

/** A report ends an hour before its firing. */
const firings = `SELECT extract(epoch FROM until)::bigint + 3600 AS second FROM reports`

/** Returns a line for each effect that has not happened exactly as often as it should. */
export async function audit(
  database: pg.Pool | pg.PoolClient,
  { accepted, runs, endedAt }: Evidence,
): Promise<string[]> {
  const lastSecond = Math.floor(endedAt / 1000)
  const readColumn = async (text: string): Promise<string[]> =>
    (await database.query({ text, rowMode: 'array' })).rows.flat()
  const expected = await readColumn(`
    SELECT 'firing ' || generate_series(least(min(second), ${lastSecond}), ${lastSecond}) FROM (${firings}) f`)
  for (const { id, cents, card } of accepted) {
    const isPaid = card === 'valid'
    expected.push(`order ${id} ${cents} ${isPaid ? 'paid' : 'cancelled'}`, `charge ${id}`)
    if (isPaid) expected.push(`payment ${id} ${cents}`, `receipt ${id}`)
  }
  const found = await readColumn(`
    SELECT concat_ws(' ', 'order', id, cents, status) FROM orders
    UNION ALL SELECT concat_ws(' ', 'payment', order_id, cents) FROM payments
    UNION ALL SELECT 'receipt ' || order_id FROM receipts
    UNION ALL SELECT 'firing ' || second FROM (${firings}) f WHERE second <= ${lastSecond}`)
  // A payment provider charges once for each key.
  for (const key of new Set(runs))
    if (key.includes('/charge#')) found.push(`charge ${key.split('/')[1]}`)

  const missing = new Set(expected)
  const surplus = found.filter((effect) => !missing.delete(effect))
  return [...[...missing].map((one) => `lost: ${one}`), ...surplus.map((one) => `surplus: ${one}`)]
}
