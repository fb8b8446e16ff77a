import { refuse } from 'settee'

/**
 * An example that only declines one card. Replace it with a call to your payment provider, and send
 * it the key, so that a repeated step charges once.
 */
export async function charge(card: string, _cents: number, _idempotencyKey: string): Promise<void> {
  if (card === 'expired') throw refuse('the card has expired')
}
