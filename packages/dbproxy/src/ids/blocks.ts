/** Hands out numbers from blocks that are this process's alone, and fetches the next one in time. */

export interface Block {
  readonly first: bigint
  /** The first that is not in it. */
  readonly end: bigint
  readonly idOf: (number: bigint) => bigint
}

/** Gives a block that begins at `least` or above; `count` are needed now. */
export type Reserve = (least: bigint, count: number) => Promise<Block>

const prefetchPercent = 70n

export class Blocks {
  readonly #reserve: Reserve
  #block: Block = { first: 0n, end: 0n, idOf: (number) => number }
  #next = 0n
  #coming: Promise<Block> | undefined

  constructor(reserve: Reserve) {
    this.#reserve = reserve
  }

  /** Ascending. @param least numbers below it are passed over. */
  async take(count: number, least = 0n): Promise<readonly string[]> {
    const ids: string[] = []
    while (ids.length < count) {
      if (this.#next < least) this.#next = least
      if (this.#next < this.#block.end) ids.push(String(this.#block.idOf(this.#next++)))
      else await this.#turn(count - ids.length)
    }
    const { first, end } = this.#block
    const isLow = (this.#next - first) * 100n >= (end - first) * prefetchPercent
    if (isLow && count > 0) void this.#fetch(1)
    return ids
  }

  async #turn(count: number): Promise<void> {
    const coming = this.#fetch(count)
    const block = await coming
    // Of all who have waited for it, the first puts it in place.
    if (this.#coming !== coming) return
    this.#coming = undefined
    this.#block = block
    if (this.#next < block.first) this.#next = block.first
  }

  #fetch(count: number): Promise<Block> {
    if (this.#coming !== undefined) return this.#coming
    const { end } = this.#block
    this.#coming = this.#reserve(end > this.#next ? end : this.#next, count)
    // Whoever needs it tries again, and hears why not.
    this.#coming.catch(() => (this.#coming = undefined))
    return this.#coming
  }
}
