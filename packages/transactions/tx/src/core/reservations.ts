/**
 * Blocks of xids that clients take without asking. A block is for one application, name and timeout,
 * so the xid alone is enough to begin its transaction. A bit for each id keeps it from beginning
 * twice. Snapshots store the blocks as JSON, so field names must not change.
 */
import { reservationUseMs } from '../protocol/reservation.ts'

export interface ReservationTerms {
  /** The part of each xid before its id. */
  readonly address: string
  readonly firstId: number
  readonly count: number
  readonly name: string
  readonly timeoutMs: number
  readonly applicationId: string
  readonly transactionServiceGroup: string
  /** See `splitClientId`. */
  readonly callerHash: string
}

export interface Reservation extends ReservationTerms {
  /** The client takes no id after this time, in ms. */
  usableUntil: number
  unusedCount: number
  /** A set bit for each id that has begun or was returned, 32 in each element. */
  readonly usedBits: number[]
}

export type ReservationOwner = Pick<ReservationTerms, 'applicationId' | 'callerHash'>

/** An expired block is kept as long as an outcome is, in ms. */
const keptMs = 600_000

export class Reservations {
  /** The blocks with unused ids, in the order of their ids. */
  blocks: Reservation[] = []

  /** Also drops the blocks that expired long ago. */
  add(terms: ReservationTerms, now: number): void {
    const { count } = terms
    const usedBits = Array.from({ length: Math.ceil(count / 32) }, () => 0)
    this.blocks = this.listKept(now)
    this.blocks.push({
      ...terms,
      usableUntil: now + reservationUseMs,
      unusedCount: count,
      usedBits,
    })
  }

  listKept(now: number): Reservation[] {
    return this.blocks.filter((block) => !hasExpired(block, now - keptMs))
  }

  /** Returns the block of an xid that is reserved and has not begun. */
  findUnused(xid: string): Reservation | undefined {
    if (this.blocks.length === 0) return undefined
    const id = idOf(xid)
    const block = this.#findBlock(id)
    if (block === undefined || isUsed(block, id)) return undefined
    return xid.lastIndexOf(':') === block.address.length && xid.startsWith(block.address)
      ? block
      : undefined
  }

  markUsed(block: Reservation, id: number): void {
    const index = id - block.firstId
    block.usedBits[index >> 5]! |= 1 << (index & 31)
    if (--block.unusedCount === 0) this.blocks.splice(this.blocks.lastIndexOf(block), 1)
  }

  /** Takes back the ids from `fromId` to the end of its block. */
  takeBack(fromId: number, owner: ReservationOwner): void {
    const block = this.#findBlock(fromId)
    if (block === undefined || !isOwner(block, owner)) return
    for (let id = fromId; id < block.firstId + block.count; id++) {
      if (!isUsed(block, id)) this.markUsed(block, id)
    }
  }

  #findBlock(id: number): Reservation | undefined {
    let [low, high] = [0, this.blocks.length]
    while (low < high) {
      const middle = (low + high) >> 1
      const block = this.blocks[middle]!
      if (id < block.firstId) high = middle
      else if (id >= block.firstId + block.count) low = middle + 1
      else return block
    }
    return undefined
  }
}

/** Whether every transaction of the block would have timed out. */
export function hasExpired({ usableUntil, timeoutMs }: Reservation, now: number): boolean {
  return now > usableUntil + timeoutMs
}

export function isOwner(block: Reservation, owner: ReservationOwner): boolean {
  return block.applicationId === owner.applicationId && block.callerHash === owner.callerHash
}

/** The id at the end of an xid; 0 unless it is written as a coordinator writes it. */
export function idOf(xid: string): number {
  let id = 0
  for (let i = xid.lastIndexOf(':') + 1; i < xid.length; i++) {
    const digit = xid.charCodeAt(i) - 48
    id = id * 10 + digit
    if (digit < 0 || digit > 9 || id === 0) return 0
  }
  return id
}

function isUsed({ firstId, usedBits }: Reservation, id: number): boolean {
  const index = id - firstId
  return (usedBits[index >> 5]! & (1 << (index & 31))) !== 0
}
