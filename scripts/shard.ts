/** The option `--shard I/N`, with which a command does only the Ith of N parts of its work. */

export interface Shard {
  /** From 1 to `count`. */
  readonly number: number
  readonly count: number
}

/** Without `text`, the one shard that has everything. */
export function parseShard(text: string = '1/1'): Shard {
  const [, number, count] = /^([1-9]\d{0,2})\/([1-9]\d{0,2})$/.exec(text)?.map(Number) ?? []
  if (number !== undefined && count !== undefined && number <= count) return { number, count }
  throw new Error(`--shard must be I/N, with I from 1 to N, such as 2/8, and not "${text}"`)
}

/** Deals `items` to the shards in turn, and returns those of `shard`. */
export function itemsOfShard<Item>(items: readonly Item[], { number, count }: Shard): Item[] {
  return items.filter((_, index) => index % count === number - 1)
}

/** Cuts `total` items into consecutive ranges, and returns that of `shard`. */
export function rangeOfShard(
  total: number,
  { number, count }: Shard,
): { readonly offset: number; readonly length: number } {
  const offset = Math.floor((total * (number - 1)) / count)
  return { offset, length: Math.floor((total * number) / count) - offset }
}
