/**
 * Finds messages by id, key or xid without an index. Each entry has a Bloom filter of these terms,
 * and only messages that pass the filter are read. One search does a bounded amount of work, newest
 * pages first, and the next search for the same term resumes where the previous search stopped. A
 * console that repeats a search every second therefore causes work only for new messages.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { createLruCache } from '@settee/kit/internal/lru-cache'
import type { MessageView } from '../api.ts'
import {
  entryBytes,
  mayContainTerms,
  termsOf,
  searchTermsOf,
  type Entry,
  type Terms,
} from '../core/entry.ts'
import { endOf, nameOf } from '../core/state.ts'
import type { Topic } from '../core/topic.ts'
import { entryAt, type Page } from '../core/topic-index.ts'
import { mqMessages } from '../message-catalog.ts'
import { mqError } from '../errors.ts'
import type { Store } from '../server/store.ts'
import { readAt, readMessage, type MessageLocation } from './messages.ts'

export interface Found {
  /** Newest first. */
  readonly messages: readonly MessageView[]
  /**
   * The number of other messages that may match: those that are not searched yet, unreadable, or
   * beyond the result limit.
   */
  readonly unseenCount: number
}

export const maxFound = 20
/**
 * The number of bytes that one search may read, which is enough for the index pages of a million
 * messages. Each message that is read counts as at least `minReadBytes`.
 */
const defaultBudgetBytes = 48 * 2 ** 20
const minReadBytes = 8192
/**
 * The time limit of one search, which matters on a busy process. The limit is needed because all
 * live console pages wait for the slowest response.
 */
const maxSearchMs = 2000
const maxRememberedTerms = 8
const delayedRowsPerYield = 65_536

export class Search {
  readonly #store: Store
  readonly #budgetBytes: number
  /** Searches by term, least recently used first. */
  readonly #searches = createLruCache<string, TermSearch>(maxRememberedTerms)

  constructor(store: Store, budgetBytes = defaultBudgetBytes) {
    this.#store = store
    this.#budgetBytes = budgetBytes
  }

  /** Returns the matching messages without their bodies. */
  find(term: string): Promise<Found> {
    const termSearch = this.#searches.get(term) ?? new TermSearch(this.#store, term)
    this.#searches.set(term, termSearch)
    return termSearch.resume(this.#budgetBytes)
  }

  /** Finds one message by its id or `@OFFSET`. Throws SETTEE_MQ_NOT_FOUND. */
  async one(topic: Topic, id: string, bodyBytes: number): Promise<MessageView> {
    const store = this.#store
    const { recent, halves, delayed } = store.state
    const readOffset = async (offset: number): Promise<MessageView | undefined> =>
      (await readAt(store, topic, offset < topic.end ? [offset] : [], bodyBytes))[0]
    const values = { name: topic.name, id }
    const throwNotFound = (message = mqMessages.format('mq.messageNotFound', values)): never => {
      throw mqError('SETTEE_MQ_NOT_FOUND', message)
    }
    // An id may have the form of an offset too.
    const givenOffset = Number(/^@(\d+)$/.exec(id)?.[1])
    if (givenOffset < topic.end) return (await readOffset(givenOffset)) ?? throwNotFound()
    const name = nameOf(topic, id)
    if (recent.find(endOf(name)) === 0)
      throwNotFound(mqMessages.format('mq.messageCancelled', values))
    const half = halves.get(name)
    if (half !== undefined) return readUnpublished(store, topic, 'half', half.entry, bodyBytes)
    const recentOffset = recent.find(name) ?? -1
    const recentMessage = recentOffset < 0 ? undefined : await readOffset(recentOffset)
    if (recentMessage?.id === id) return recentMessage
    for await (const row of delayedRowsWith(store, termsOf([id]))) {
      if (!delayed.holds(row, topic.id, id)) continue
      return readUnpublished(store, topic, 'delayed', delayed.entryAt(row)!, bodyBytes)
    }
    const { messages, unseenCount } = await this.find(id)
    const foundMessage = messages.find((one) => one.id === id && one.topic === topic.name)
    const incompleteMessage = mqMessages.format('mq.messageNotFoundYet', {
      ...values,
      count: unseenCount,
    })
    return (
      (await readOffset(foundMessage?.offset ?? Infinity)) ??
      throwNotFound(unseenCount > 0 ? incompleteMessage : undefined)
    )
  }
}

/** The progress and results of all searches for one term. */
class TermSearch {
  readonly #store: Store
  readonly #term: string
  readonly #terms: Terms
  /** For each page, the first offset that has not been searched. */
  readonly #progress = new WeakMap<Page, number>()
  /** Newest first. */
  #hits: { readonly topic: Topic; readonly message: MessageView }[] = []
  #omittedCount = 0
  #remainingBytes = 0
  #deadlineMs = 0
  #runningSearch: Promise<Found> | undefined

  constructor(store: Store, term: string) {
    this.#store = store
    this.#term = term
    this.#terms = termsOf([term])
  }

  resume(budgetBytes: number): Promise<Found> {
    this.#runningSearch ??= this.#search(budgetBytes).finally(
      () => (this.#runningSearch = undefined),
    )
    return this.#runningSearch
  }

  async #search(budgetBytes: number): Promise<Found> {
    const { topics, topicsById } = this.#store.state
    // Search delayed and half messages first. If one of these messages is published during the
    // search, it is then still found in its topic's pages.
    const unpublishedResult = await this.#searchUnpublished(budgetBytes / 8)
    this.#remainingBytes = budgetBytes
    this.#deadlineMs = this.#store.steadyMs + maxSearchMs
    this.#hits = this.#hits.filter(
      ({ topic, message }) => topicsById.has(topic.id) && topic.pageOf(message.offset!),
    )
    const pendingPages = [...topics.values()].flatMap((topic) =>
      [...topic.pages.values()]
        .filter((page) => this.#nextOffsetOn(page) < topic.endOf(page))
        .map((page) => ({ topic, page, end: topic.endOf(page) })),
    )
    let { unseenCount } = unpublishedResult
    const newestFirst = pendingPages
      .toReversed()
      .toSorted((a, b) => b.page.newestAt - a.page.newestAt)
    for (const { topic, page, end } of newestFirst) {
      const mayHaveNewerHits = page.newestAt >= (this.#hits[maxFound - 1]?.message.at ?? 0)
      if (mayHaveNewerHits && this.#hasBudget) await this.#searchPage(topic, page, end)
      unseenCount += end - this.#nextOffsetOn(page)
    }
    const messages = [...unpublishedResult.messages, ...this.#hits.map(({ message }) => message)]
    return { messages, unseenCount: unseenCount + this.#omittedCount }
  }

  async #searchPage(topic: Topic, page: Page, end: number): Promise<void> {
    await nextTurn()
    // The messages of an unreadable page count as not searched.
    const loadedPage = await this.#store.peek(page).catch(() => undefined)
    let offset = this.#nextOffsetOn(page)
    for (; loadedPage && offset < end && this.#hasBudget; offset++) {
      if (!mayContainTerms(loadedPage.entries!, (offset - page.offset) * entryBytes, this.#terms))
        continue
      this.#remainingBytes -= Math.max(entryAt(loadedPage, offset).sizeBytes, minReadBytes)
      const [message] = await readAt(this.#store, topic, [offset], 0)
      if (message === undefined || !this.#mayMatch(message)) continue
      const hits = [{ topic, message }, ...this.#hits]
      this.#hits = hits.toSorted((a, b) => b.message.at - a.message.at)
      this.#omittedCount += this.#hits.splice(maxFound).length
    }
    this.#remainingBytes -= topic.pageLength * entryBytes
    this.#progress.set(page, offset)
  }

  async #searchUnpublished(budgetBytes: number): Promise<Found> {
    const { halves, delayed, topicsById } = this.#store.state
    const result = { messages: [] as MessageView[], unseenCount: 0 }
    const verify = async (
      topic: Topic,
      state: MessageLocation['state'],
      entry: Entry,
    ): Promise<void> => {
      if (budgetBytes <= 0 || result.messages.length === maxFound) {
        result.unseenCount++
        return
      }
      budgetBytes -= Math.max(entry.sizeBytes, minReadBytes)
      const message = await readUnpublished(this.#store, topic, state, entry, 0)
      if (this.#mayMatch(message)) result.messages.push(message)
    }
    for (const { topic, entry } of halves.values()) {
      const passesFilter = this.#terms.every((bits, i) => (entry.terms[i]! & bits) === bits)
      if (passesFilter) await verify(topic, 'half', entry)
    }
    for await (const row of delayedRowsWith(this.#store, this.#terms)) {
      const entry = delayed.entryAt(row)
      if (entry) await verify(topicsById.get(delayed.topicIdAt(row))!, 'delayed', entry)
    }
    return result
  }

  get #hasBudget(): boolean {
    return this.#remainingBytes > 0 && this.#store.steadyMs < this.#deadlineMs
  }

  #mayMatch(message: MessageView): boolean {
    return message.problem !== '' || searchTermsOf(message).includes(this.#term)
  }

  #nextOffsetOn(page: Page): number {
    return this.#progress.get(page) ?? page.offset
  }
}

async function* delayedRowsWith({ state }: Store, terms: Terms): AsyncGenerator<number> {
  for (let from = 0; from < state.delayed.rowCount; from += delayedRowsPerYield) {
    yield* state.delayed.rowsWith(terms, from, from + delayedRowsPerYield)
    await nextTurn()
  }
}

async function readUnpublished(
  store: Store,
  { name: topic }: Topic,
  state: MessageLocation['state'],
  entry: Entry,
  bodyBytes: number,
): Promise<MessageView> {
  await store.durable()
  return readMessage(store, { topic, state, offset: null }, entry, bodyBytes)
}
