/** A firm of couriers. One who is booked comes and rings, by a webhook; some never come. */
import { setTimeout as pause } from 'node:timers/promises'
import { openFirm, type Firm } from './firm.ts'

export interface Booking {
  hasCome: boolean
  isCancelled: boolean
  /** From the booking to the answer at the door. */
  answeredAfterMs?: number
}

/** Of so many bookings one is forgotten: an early one, so that short runs have it too. */
const absencePeriod = 10
const absentTurn = 2
const ringPauseMs = 200
const maxRings = 300

/** @param ring calls the webhook of the customer, and says whether that has answered. */
export function openCouriers(
  ring: (id: string, courier: string) => Promise<boolean>,
  isCalm = false,
): Promise<Firm<Booking>> {
  const bookings = new Map<string, Booking>()

  async function ride(id: string, booking: Booking, courier: string): Promise<void> {
    const bookedMs = performance.now()
    for (let rings = 0; rings < maxRings && !booking.isCancelled; rings++) {
      await pause(ringPauseMs, undefined, { ref: false })
      booking.hasCome = true
      if (!(await ring(id, courier))) continue
      booking.answeredAfterMs = performance.now() - bookedMs
      return
    }
  }

  return openFirm(bookings, isCalm, (verb, id) => {
    if (verb !== 'book' && verb !== 'cancel') return 404
    const booking = bookings.get(id) ?? { hasCome: false, isCancelled: false }
    booking.isCancelled ||= verb === 'cancel'
    if (!bookings.has(id)) {
      const turn = bookings.set(id, booking).size % absencePeriod
      if (turn !== absentTurn) void ride(id, booking, `courier-${turn}`)
    }
    return verb === 'book' && booking.isCancelled ? 409 : 204
  })
}
