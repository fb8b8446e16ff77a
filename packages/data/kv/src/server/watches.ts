/**
 * The watches that the leader of a range holds until it has events for them.
 *
 * A client resumes after the last revision that it knows, so a quiet watch must learn of newer
 * revisions before its own leaves the history. A connection that asks for `watchProgress` gets one
 * answer for all its watches. On any other connection, each watch is answered without events.
 */
import { refuse } from '../core/commands.ts'
import { IntervalIndex, type Indexed } from '../core/interval-index.ts'
import type { Store } from '../core/store.ts'
import type { Item, Reply, Request } from '../protocol/messages.ts'

export type Respond = (reply: Reply) => void
type WatchRequest = Extract<Request, { type: 'watch' }>

/** Identifies a request. */
export interface RequestOrigin {
  readonly connection: object
  readonly id: number
}

/** The watches of one connection. */
interface Watcher {
  readonly watches: Map<number, Watch>
  asksForProgress: boolean
  isProgressDue: boolean
  respondProgress: Respond | undefined
}

interface Watch extends Indexed {
  readonly watcher: Watcher
  readonly id: number
  readonly after: number
  readonly respond: Respond
}

/** A watch, and the revision after which its first event is. */
type Hit = readonly [watch: Watch, after: number]

export class Watches {
  count = 0
  readonly #watchers = new Map<object, Watcher>()
  /** The watches for which no event has been applied since they arrived. */
  readonly #index = new IntervalIndex<Watch>()
  readonly #found: Watch[] = []
  /** The watches that start in the past, and have not been compared with the history yet. */
  #arrived: Watch[] = []
  #hits: Hit[] = []
  #lastSerial = 0
  /** The revision at which the quiet watches were last sent the progress. */
  #announcedRevision = 0

  /** Call `wake` afterwards. Returns a function that answers the watch, if it still waits. */
  add(store: Store, request: WatchRequest, respond: Respond, origin: RequestOrigin): Respond {
    const { after } = request
    const { id } = origin
    const watcher = this.#findWatcher(origin.connection)
    const watch = { interval: request, serial: ++this.#lastSerial, watcher, id, after, respond }
    // A client repeats a request with the same id.
    this.#remove(watcher.watches.get(id))
    watcher.watches.set(id, watch)
    this.#index.add(watch)
    this.count++
    store.history.onAdd = this.#onEvent
    if (after < store.revision) this.#arrived.push(watch)
    return (reply) => this.#answer(watch, reply)
  }

  /** Drops the watches that the client has ended, and holds the request until progress is due. */
  awaitProgress(
    store: Store,
    connection: object,
    ended: readonly number[],
    respond: Respond,
  ): void {
    const watcher = this.#findWatcher(connection)
    watcher.asksForProgress = true
    for (const id of ended) this.#remove(watcher.watches.get(id))
    this.#deliverEvents(store)
    const former = watcher.respondProgress
    watcher.respondProgress = respond
    former?.(noEvents(store.revision))
    if (watcher.isProgressDue) sendProgress(watcher, store.revision)
  }

  /** Answers the watches that the latest commands concern. */
  wake(store: Store, isTimeout: boolean): void {
    if (this.#watchers.size === 0) return
    this.#deliverEvents(store)
    const { revision, history } = store
    if (!isTimeout && this.#announcedRevision >= history.findRecentRevision()) return
    this.#announcedRevision = revision
    for (const watcher of this.#watchers.values()) {
      if (watcher.asksForProgress) sendProgress(watcher, revision)
      else {
        for (const watch of watcher.watches.values())
          this.#answer(watch, noEvents(Math.max(revision, watch.after)))
      }
    }
  }

  answerAll(createReply: () => Reply): void {
    if (this.#watchers.size === 0) return
    const reply = createReply()
    for (const { watches, respondProgress } of this.#watchers.values()) {
      for (const watch of watches.values()) this.#answer(watch, reply)
      respondProgress?.(reply)
    }
    this.#watchers.clear()
    this.#arrived = []
    this.#hits = []
  }

  dropConnection(connection: object): void {
    for (const watch of this.#watchers.get(connection)?.watches.values() ?? []) this.#remove(watch)
    this.#watchers.delete(connection)
  }

  /** Runs within a command, so it sees each event even if the history drops it right away. */
  readonly #onEvent = (event: Item): void => this.#takeHits(this.#index, event, this.#hits)

  #takeHits(index: IntervalIndex<Watch>, { key, modifyRevision }: Item, hits: Hit[]): void {
    index.find(key, this.#found)
    for (let watch; (watch = this.#found.pop()) !== undefined;) {
      if (modifyRevision <= watch.after) continue
      index.delete(watch)
      hits.push([watch, modifyRevision - 1])
    }
  }

  /** Afterwards, no waiting watch selects an event up to the current revision. */
  #deliverEvents(store: Store): void {
    // The history comes first, because it may hold an earlier event for a watch that has a hit.
    if (this.#arrived.length > 0) this.#catchUp(store, this.#arrived.splice(0))
    if (this.#hits.length > 0) this.#answerHits(store, this.#hits.splice(0))
  }

  /** Reads the history once for all, because all watches arrive together after a leader change. */
  #catchUp(store: Store, arrived: readonly Watch[]): void {
    const { history, revision } = store
    const index = new IntervalIndex<Watch>()
    const hits: Hit[] = []
    let oldestStart = revision
    for (const watch of arrived) {
      if (watch.after < history.oldestRevision) hits.push([watch, watch.after])
      else {
        index.add(watch)
        oldestStart = Math.min(oldestStart, watch.after)
      }
    }
    for (const event of history.iterateAfter(oldestStart)) {
      if (index.isEmpty) break
      this.#takeHits(index, event, hits)
    }
    this.#answerHits(store, hits)
    const recentRevision = history.findRecentRevision()
    for (const watch of arrived) {
      const isOld = watch.after < recentRevision && watch.after < this.#announcedRevision
      if (isOld) this.#answer(watch, noEvents(revision))
    }
  }

  #answerHits(store: Store, hits: readonly Hit[]): void {
    for (const [watch, after] of hits) {
      if (isWaiting(watch)) this.#answer(watch, readEvents(store, watch, after))
    }
  }

  #answer(watch: Watch, reply: Reply): void {
    if (!isWaiting(watch)) return
    this.#remove(watch)
    watch.respond(reply)
  }

  #remove(watch: Watch | undefined): void {
    if (watch === undefined) return
    watch.watcher.watches.delete(watch.id)
    this.#index.delete(watch)
    this.count--
  }

  #findWatcher(connection: object): Watcher {
    let watcher = this.#watchers.get(connection)
    if (watcher !== undefined) return watcher
    const progress = { asksForProgress: false, isProgressDue: false, respondProgress: undefined }
    watcher = { watches: new Map(), ...progress }
    this.#watchers.set(connection, watcher)
    return watcher
  }
}

function isWaiting(watch: Watch): boolean {
  return watch.watcher.watches.get(watch.id) === watch
}

function noEvents(revision: number): Reply {
  return { type: 'events', revision, events: [] }
}

function sendProgress(watcher: Watcher, revision: number): void {
  const respond = watcher.respondProgress
  watcher.respondProgress = undefined
  watcher.isProgressDue = respond === undefined
  respond?.(noEvents(revision))
}

function readEvents({ history, revision }: Store, { interval }: Watch, after: number): Reply {
  if (after >= history.oldestRevision) return history.read(interval, after, revision)
  return refuse(
    'SETTEE_KV_REVISION_GONE',
    `the changes after revision ${after} are gone, because the history starts after revision ` +
      `${history.oldestRevision}; scan the keys again, and watch after the scan's position`,
  )
}
