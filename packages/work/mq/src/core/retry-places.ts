/**
 * The offsets of delivered retries in their group's retry queue. A client commits such an offset
 * when it has finished, perhaps hours later and on another connection, so a place outlasts the lease
 * of its task. It ends with an outcome, or with a lease that names no place.
 */
import { flag, formatVersion, list, struct, uint, type Field } from '@settee/kit/internal/fields'
import type { ByteReader } from '@settee/wire/internal'
import { isPullerName } from './puller-name.ts'

export interface RetryPlace {
  /** The offset in the message's topic. */
  readonly offset: number
  readonly queueOffset: number
  /** Whether a consumer has passed it unseen, so that only its last receiver may commit it. */
  readonly isReserved: boolean
}

export const storedPlaces = struct({
  format: formatVersion('the offsets of retries', 1),
  places: list(struct({ offset: uint, queueOffset: uint, isReserved: flag })),
})

/** Adds places as the optional last field of a record. */
export function withPlaces<Value extends object>(
  field: Field<Value>,
): Field<Value & { readonly places?: readonly RetryPlace[] | undefined }> {
  return {
    write(writer, value) {
      const { places } = value
      field.write(writer, value)
      if (places !== undefined) storedPlaces.write(writer, { format: 1, places })
    },
    read(reader) {
      const value = field.read(reader)
      if ((reader as ByteReader).remaining === 0) return value
      return { ...value, places: storedPlaces.read(reader).places }
    },
  }
}

/**
 * Whether a lease without a place is a retry that release 0.3.0 has delivered; every other one of a
 * puller lasts only seconds. That release may have reused the offset of a place, so a commit no longer
 * shows that the client has received the retry there.
 */
export function isUnplacedDelivery(consumer: string, leaseMs: number): boolean {
  return leaseMs > 3_600_000 && isPullerName(consumer)
}

/** The places of one subscription. All topics of a group share one sequence of offsets. */
export class RetryPlaces {
  /** By the offset of an open task. */
  readonly places = new Map<number, RetryPlace>()
  /** No offset from this one on has been used. */
  end = 0

  add(places: readonly RetryPlace[]): void {
    for (const place of places) {
      this.places.set(place.offset, place)
      this.end = Math.max(this.end, place.queueOffset + 1)
    }
  }

  remove(offset: number): void {
    if (this.places.size > 0) this.places.delete(offset)
  }
}
