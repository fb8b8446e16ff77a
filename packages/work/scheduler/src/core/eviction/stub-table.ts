/**
 * The stubs of one job, in pages by rising id. Timers need no memory for each stub: a heap orders
 * the pages by their earliest due time.
 */
import { MinHeap } from '@settee/kit/internal'
import type { NameIndex } from './name-index.ts'
import { maxPageLength, StubPage, type NameHash, type StubOf } from './stub-page.ts'

export class StubTable<Job extends { readonly name: string }> {
  readonly job: Job
  /** No page is empty. */
  readonly pages: StubPage<Job>[] = []
  size = 0
  /** The stubs up to this id are cancelled, and end when they are woken. */
  cancelledUpTo = 0
  /** Undefined unless the job is durable. */
  readonly #names: NameIndex<Job> | undefined
  /** An entry is stale unless its key is the `dueAt` of its page. */
  #timers = new MinHeap<StubPage<Job>>()

  constructor(job: Job, names: NameIndex<Job> | undefined) {
    this.job = job
    this.#names = names
  }

  /** {@link takeDue} finds nothing before this time. */
  get nextAt(): number {
    return this.#timers.minKey
  }

  get(id: number): StubOf<Job> | undefined {
    const page = this.pages[this.#seek(id)]
    if (page === undefined) return undefined
    const index = page.seek(id)
    return index < page.length && page.idAt(index) === id ? page.stubAt(index) : undefined
  }

  /** Returns up to `limit` stubs with an id above `after`. */
  list(after: number, limit: number): StubOf<Job>[] {
    const stubs: StubOf<Job>[] = []
    for (let at = this.#seek(after); at < this.pages.length && stubs.length < limit; at++) {
      const page = this.pages[at]!
      for (let i = page.seek(after + 1); i < page.length && stubs.length < limit; i++)
        stubs.push(page.stubAt(i))
    }
    return stubs
  }

  /** Counts the stubs with an id above `after`, in one step for each page. */
  countAfter(after: number): number {
    const pages = this.pages.slice(this.#seek(after))
    return pages.reduce((sum, page) => sum + page.length, -(pages[0]?.seek(after + 1) ?? 0)) || 0
  }

  add(stub: StubOf<Job>, hash: NameHash): void {
    const page = this.#makeRoom(stub.id)
    page.insert(stub, hash)
    const index = page.seek(stub.id)
    this.#names?.add(page, index, index + 1)
    this.size++
    if (stub.dueAt < page.dueAt) this.#setTimer(page, stub.dueAt)
  }

  /** The stub must exist. */
  remove(id: number): void {
    const at = this.#seek(id)
    const page = this.pages[at]!
    const index = page.seek(id)
    this.#names?.remove(page, index, index + 1)
    page.removeAt(index)
    this.size--
    if (page.length === 0) this.#dropPage(at)
    else if (!this.#merge(at)) this.#merge(at + 1)
  }

  /** Appends a page of a snapshot. Call {@link resetTimers} afterwards. */
  restorePage(bytes: Uint8Array): void {
    const page = new StubPage(this.job, bytes)
    this.pages.push(page)
    this.#names?.add(page, 0, page.length)
    this.size += page.length
  }

  /** Makes {@link takeDue} check every page again. */
  resetTimers(): void {
    this.#timers = new MinHeap()
    for (const page of this.pages) this.#setTimer(page, 0)
  }

  /**
   * Returns the ids of the due and the cancelled stubs of the earliest page, which may be none. They
   * stay in the table, and may not be returned again. The replicated state does not change.
   */
  takeDue(now: number): number[] {
    const key = this.#timers.minKey
    const page = key <= now ? this.#timers.pop() : undefined
    if (page?.dueAt !== key) return []
    const ids: number[] = []
    let nextAt = Infinity
    for (let i = 0; i < page.length; i++) {
      const dueAt = page.dueAtOf(i)
      if (dueAt <= now || page.idAt(i) <= this.cancelledUpTo) ids.push(page.idAt(i))
      else nextAt = Math.min(nextAt, dueAt)
    }
    this.#setTimer(page, nextAt)
    return ids
  }

  /** Returns the index of the last page that begins at or below `id`, or else 0. */
  #seek(id: number): number {
    let [low, high] = [0, this.pages.length - 1]
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if (this.pages[middle]!.idAt(0) <= id) low = middle
      else high = middle - 1
    }
    return low
  }

  /** Ids mostly rise, so a full page is split only if the new stub belongs inside it. */
  #makeRoom(id: number): StubPage<Job> {
    const at = this.#seek(id)
    const page = this.pages[at]
    if (page !== undefined && page.length < maxPageLength) return page
    const next = new StubPage(this.job)
    this.pages.splice(at + 1, 0, next)
    if (page === undefined || (at === this.pages.length - 2 && page.seek(id) === page.length))
      return next
    this.#moveTail(page, maxPageLength / 2, next)
    return id < next.idAt(0) ? page : next
  }

  /** Merges a page into the one before it, if both are small. */
  #merge(at: number): boolean {
    const [first, second] = [this.pages[at - 1], this.pages[at]]
    if (!first || !second || first.length + second.length > maxPageLength / 2) return false
    this.#moveTail(second, 0, first)
    this.#dropPage(at)
    return true
  }

  #moveTail(page: StubPage<Job>, index: number, target: StubPage<Job>): void {
    const from = target.length
    this.#names?.remove(page, index, page.length)
    page.moveTail(index, target)
    this.#names?.add(target, from, target.length)
    if (page.dueAt < target.dueAt) this.#setTimer(target, page.dueAt)
  }

  #dropPage(at: number): void {
    this.pages.splice(at, 1)[0]!.dueAt = Infinity
  }

  #setTimer(page: StubPage<Job>, dueAt: number): void {
    page.dueAt = dueAt
    if (dueAt < Infinity) this.#timers.push(dueAt, page)
    if (this.#timers.length <= 2 * this.pages.length + 4) return
    this.#timers = new MinHeap()
    for (const one of this.pages) if (one.dueAt < Infinity) this.#timers.push(one.dueAt, one)
  }
}
