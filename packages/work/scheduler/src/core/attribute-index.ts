/**
 * Finds the open firings, also evicted ones, that have an attribute. It is a sorted set of pairs: a
 * term, which is the hash of a job, a name and a value, and the id of a firing.
 */

/** In numbers. An insertion moves half of them. */
const maxPageLength = 512

export class AttributeIndex {
  /** Each has `term, id, term, id, …`, and none is empty. */
  readonly pages: number[][]

  constructor(pages: number[][] = []) {
    this.pages = pages
  }

  add(term: number, id: number): void {
    const { number, page, at } = this.#seek(term, id)
    if (page === undefined) return void this.pages.push([term, id])
    if (page[at] === term && page[at + 1] === id) return
    page.splice(at, 0, term, id)
    if (page.length > maxPageLength)
      this.pages.splice(number, 1, page.slice(0, maxPageLength / 2), page.slice(maxPageLength / 2))
  }

  remove(term: number, id: number): void {
    const { number, page, at } = this.#seek(term, id)
    if (page?.[at] !== term || page[at + 1] !== id) return
    page.splice(at, 2)
    const next = this.pages[number + 1]
    if (page.length === 0) this.pages.splice(number, 1)
    else if (next !== undefined && page.length + next.length <= maxPageLength / 2)
      this.pages.splice(number, 2, page.concat(next))
  }

  /** Yields the ids above `after` that have all the terms. The rarest term bounds the work. */
  *find(terms: readonly number[], after: number): Generator<number> {
    let [id, matchCount] = [after + 1, 0]
    for (let i = 0; ; i = (i + 1) % terms.length) {
      const { page, at } = this.#seek(terms[i]!, id)
      if (page === undefined || page[at] !== terms[i]) return
      matchCount = page[at + 1] === id ? matchCount + 1 : 1
      id = page[at + 1]!
      if (matchCount < terms.length) continue
      matchCount = 0
      yield id++
    }
  }

  /** Returns the place of the first pair that is not less, or else the end of the last page. */
  #seek(term: number, id: number): { number: number; page: number[] | undefined; at: number } {
    const { pages } = this
    const isLess = (page: number[], at: number): boolean =>
      (page[at]! - term || page[at + 1]! - id) < 0
    const number = countLeading(pages.length - 1, (i) => isLess(pages[i]!, pages[i]!.length - 2))
    const page = pages[number]
    return {
      number,
      page,
      at: page ? 2 * countLeading(page.length / 2, (i) => isLess(page, 2 * i)) : 0,
    }
  }
}

/** A binary search for the first index at which the condition is false. */
function countLeading(length: number, holds: (index: number) => boolean): number {
  let [low, high] = [0, length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (holds(middle)) low = middle + 1
    else high = middle
  }
  return low
}
