/**
 * Ids of transactions and branches, in Seata's format with worker id 0:
 *
 *     bit 52 .................... 12 | 11 ........ 0
 *     ms since 2020-05-02T16:00:00Z  | sequence
 *
 * With worker id 0 an id stays below 2^53, so it is a plain number. Ids are never reused: the
 * sequence only increases, whatever the clock does, and the highest id is part of the durable
 * state. Based on org.apache.seata.common.util.IdWorker.
 */

/** Instant at which the ids start, in ms since the Unix epoch. */
const firstInstantMs = 1_588_435_200_000
const idsPerMs = 4096
/**
 * The clock reaches this id in 2089. A later clock time is ignored, because beyond 2^53 ids would
 * repeat and their records would be unreadable.
 */
const maxIdByClock = 2 ** 53 - 2 ** 46

/** The time between two instants, in ms since the Unix epoch, in which a state has issued no id. */
export interface IdGap {
  readonly after: number
  readonly before: number
}

export class IdSequence {
  readonly #recoveredId: number
  #firstId = Infinity
  #lastId: number

  /** @param lastId the highest id issued so far; 0 at the first start. */
  constructor(lastId: number) {
    this.#recoveredId = this.#lastId = lastId
  }

  /** A new id. @param now wall time in ms. */
  next(now: number): number {
    const idFromClock = firstIdAt(now)
    this.#lastId = Math.max(this.#lastId + 1, idFromClock > maxIdByClock ? 0 : idFromClock)
    this.#firstId = Math.min(this.#firstId, this.#lastId)
    return this.#lastId
  }

  /** The first of `count` new consecutive ids. */
  nextBlock(now: number, count: number): number {
    const firstId = this.next(now)
    this.#lastId += count - 1
    return firstId
  }

  /**
   * Whether an instant lies between the recovered ids and the new ones. An id of that instant was
   * issued from a state that has been lost, as by a restore.
   */
  hasSkipped(instant: number): boolean {
    return instant > instantOf(this.#recoveredId) && instant < instantOf(this.#firstId)
  }
}

/** The lowest id that the clock gives at a wall time in ms. */
export function firstIdAt(instant: number): number {
  return (instant - firstInstantMs) * idsPerMs
}

/**
 * Wall time in ms at which the id was issued, or slightly later if many ids were issued together.
 */
export function instantOf(id: number): number {
  return firstInstantMs + Math.floor(id / idsPerMs)
}
