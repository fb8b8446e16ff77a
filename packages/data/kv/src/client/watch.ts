/** A watch: it asks each range for the events after the last revision that it has received. */
import { isSetteeError, Queue, runWithContext } from '@settee/kit/internal'
import { allowFields, readInteger } from './arguments.ts'
import { badRequest, kvError } from '../errors.ts'
import { splitInterval, type Interval } from '../protocol/keys.ts'
import { sizeOf, type Item } from '../protocol/messages.ts'
import type { Router } from './router.ts'
import type { KvChange, KvEvent, KvPosition, KvWatch, WatchOptions } from '../types.ts'
import type { WatchSlot } from './call.ts'
import { createWatchSlot } from './watch-progress.ts'

type Piece = Interval & { readonly range: number }
type DecodeEvent<Value> = (item: Item) => Promise<KvEvent<Value>>

interface Batch {
  readonly range: number
  readonly revision: number
  readonly events: readonly Item[]
  readonly sizeBytes: number
}

const readRevision = { type: 'read', consistency: 0, query: { type: 'get', keys: [] } } as const
const checkOptions = allowFields('watch()', 'after signal maxBufferedBytes timeoutMs')

export async function openWatch<Value>(
  router: Router,
  interval: Interval,
  options: WatchOptions,
  decode: DecodeEvent<Value>,
): Promise<KvWatch<Value>> {
  checkOptions(options)
  const { after, signal, timeoutMs, maxBufferedBytes = 4 * 2 ** 20 } = options
  readInteger('maxBufferedBytes', maxBufferedBytes, 1)
  const pieces = splitInterval(router.splitKeys, interval)
  if (typeof after === 'number' && pieces.length > 1) {
    throw badRequest(`the keys are in ${pieces.length} ranges, so after must be a position`)
  }
  async function findStart({ range }: Piece): Promise<[number, number]> {
    if (after === undefined) {
      const settings = { timeoutMs, isEssential: true }
      return [range, (await router.request<'items'>(range, readRevision, settings)).revision]
    }
    const revision = typeof after === 'number' ? after : after[range]
    if (revision !== undefined) return [range, readInteger('after', revision, 0)]
    throw badRequest(`the position lacks range ${range}; use that of a scan's last page`)
  }
  if (typeof after === 'object') await checkOrigin(router, after, timeoutMs)
  if (router.watchCount >= router.options.maxWatches) {
    const message = `the client has ${router.watchCount} open watches (maxWatches); close some, or watch a prefix instead of its keys`
    throw kvError('SETTEE_KV_BUSY', message)
  }
  router.watchCount++
  const starts = await Promise.all(pieces.map(findStart)).catch((error: unknown) => {
    router.watchCount--
    throw error
  })
  const position = { ...Object.fromEntries(starts), ...router.store.stamp }
  const watch = new Watch(router, position, maxBufferedBytes, decode)
  runWithContext({}, () => watch.start(pieces, signal))
  return watch
}

/** Another client may have seen a later history first, so a difference is confirmed with a leader. */
async function checkOrigin(router: Router, after: KvPosition, timeoutMs?: number): Promise<void> {
  try {
    router.store.checkPosition('position', after)
  } catch {
    await router.request(0, readRevision, { timeoutMs, isEssential: true })
    router.store.checkPosition('position', after)
  }
}

class Watch<Value> implements KvWatch<Value> {
  readonly #router: Router
  /** Up to where the consumer has received the changes. */
  readonly #position: Record<number, number>
  /** Up to where the changes have been put into the buffer. */
  readonly #fetched: Record<number, number>
  readonly #slots = new Map<number, WatchSlot>()
  readonly #maxBufferedBytes: number
  readonly #decode: DecodeEvent<Value>
  readonly #batches = new Queue<Batch>()
  readonly #fetching = new AbortController()
  #bufferedBytes = 0
  #isClosed = false
  #isIterated = false
  /** Resolved whenever the buffer or the state changes. */
  #changed = Promise.withResolvers<void>()

  constructor(
    router: Router,
    position: Record<number, number>,
    maxBufferedBytes: number,
    decode: DecodeEvent<Value>,
  ) {
    this.#router = router
    this.#position = position
    this.#fetched = { ...position }
    this.#maxBufferedBytes = maxBufferedBytes
    this.#decode = decode
  }

  start(pieces: readonly Piece[], signal: AbortSignal | undefined): void {
    if (signal?.aborted === true) return this.close()
    signal?.addEventListener('abort', () => this.close(), { signal: this.#fetching.signal })
    for (const piece of pieces) {
      this.#fetch(piece).catch((error: unknown) => {
        if (isSetteeError(error, 'SETTEE_KV_CLOSED')) return this.close()
        this.#stopFetching(error)
      })
    }
  }

  close(): void {
    this.#isClosed = true
    this.#stopFetching(undefined)
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<KvChange<Value>> {
    if (this.#isIterated) throw badRequest('a watch can be iterated only once')
    this.#isIterated = true
    try {
      while (!this.#isClosed) {
        const batch = this.#batches.shift()
        if (batch === undefined) {
          this.#fetching.signal.throwIfAborted()
          await this.#changed.promise
          continue
        }
        const { range } = batch
        for (const [revision, items] of Map.groupBy(batch.events, (item) => item.modifyRevision)) {
          const events = await Promise.all(items.map(this.#decode))
          if (this.#isClosed) return
          this.#position[range] = revision
          yield { range, revision, events, position: { ...this.#position } }
        }
        this.#position[range] = batch.revision
        this.#bufferedBytes -= batch.sizeBytes
        this.#notify()
      }
    } finally {
      this.close()
    }
  }

  async #fetch({ range, start, end }: Piece): Promise<void> {
    const { signal } = this.#fetching
    const watch = createWatchSlot()
    const settings = { signal, watch, timeoutMs: Infinity }
    this.#slots.set(range, watch)
    for (;;) {
      const after = this.#fetched[range]!
      const hasWaited = this.#bufferedBytes >= this.#maxBufferedBytes
      while (this.#bufferedBytes >= this.#maxBufferedBytes && !signal.aborted) {
        await this.#changed.promise
      }
      const { revision, events } = await this.#router
        .request<'events'>(range, { type: 'watch', start, end, after }, settings)
        .catch((cause: unknown) => {
          if (isSetteeError(cause, 'SETTEE_KV_REVISION_GONE')) {
            this.#router.store.checkPosition('watch', this.#position)
          }
          if (!hasWaited || !isSetteeError(cause, 'SETTEE_KV_REVISION_GONE')) throw cause
          const message = `the watch's consumer is too slow: ${cause.message}`
          throw kvError('SETTEE_KV_WATCH_TOO_SLOW', message, { cause })
        })
      if (events.length > 0) this.#bufferProgress()
      this.#buffer(range, revision, events)
    }
  }

  /** Keeps the position of a change current in the ranges in which the watch is quiet. */
  #bufferProgress(): void {
    for (const [range, slot] of this.#slots) {
      this.#buffer(range, slot.progress?.read(slot)?.revision ?? 0, [])
    }
  }

  #buffer(range: number, revision: number, events: readonly Item[]): void {
    if (revision <= this.#fetched[range]!) return
    this.#fetched[range] = revision
    const sizeBytes = events.reduce((sum, event) => sum + sizeOf(event), 64)
    this.#batches.push({ range, revision, events, sizeBytes })
    this.#bufferedBytes += sizeBytes
    this.#notify()
  }

  #stopFetching(reason: unknown): void {
    if (!this.#fetching.signal.aborted) this.#router.watchCount--
    this.#fetching.abort(reason)
    this.#notify()
  }

  #notify(): void {
    this.#changed.resolve()
    this.#changed = Promise.withResolvers()
  }
}
