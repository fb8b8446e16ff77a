/** The watches and lock requests that a leader holds until it has an answer. */
import type { Reply, Request } from '../protocol/messages.ts'
import { countBefore } from '../core/sorted-map.ts'
import type { Store } from '../core/store.ts'

export type Respond = (reply: Reply) => void
type Watch = Extract<Request, { type: 'watch' }>
type AwaitLock = Extract<Request, { type: 'awaitLock' }>

/** Returns the token if the lease holds the lock, and otherwise 0. */
function findToken(store: Store, { lock, lease }: AwaitLock): number {
  const found = store.locks.get(lock)
  return found?.leases[0] === lease ? found.token : 0
}

function readEvents({ history, revision }: Store, watch: Watch, after: number): Reply {
  if (after >= history.oldestRevision) return history.read(watch, after, revision)
  return {
    type: 'refused',
    code: 'SETTEE_KV_REVISION_GONE',
    message:
      `the changes after revision ${after} are gone, because the history starts after revision ` +
      `${history.oldestRevision}; scan the keys again, and watch after the scan's position`,
  }
}

export class Waiters {
  readonly #watches = new Map<Watch, Respond>()
  readonly #locks = new Map<AwaitLock, Respond>()
  /** No waiting watch selects an event up to this revision. */
  #checkedRevision = 0
  #checkedToken = 0

  get count(): number {
    return this.#watches.size + this.#locks.size
  }

  get watchCount(): number {
    return this.#watches.size
  }

  add(store: Store, request: Watch | AwaitLock, respond: Respond): void {
    if (request.type === 'awaitLock') {
      const token = findToken(store, request)
      if (token === 0) this.#locks.set(request, respond)
      else respond({ type: 'number', value: token })
      return
    }
    const reply = readEvents(store, request, request.after)
    if (reply.type !== 'events' || reply.events.length > 0) return respond(reply)
    if (this.#watches.size === 0) this.#checkedRevision = store.revision
    this.#watches.set(request, respond)
  }

  /** Answers the requests that the latest commands concern, or with `isTimeout` all. */
  wake(store: Store, isTimeout: boolean): void {
    if (isTimeout || store.lastToken !== this.#checkedToken) {
      this.#checkedToken = store.lastToken
      for (const [request, respond] of this.#locks) {
        const token = findToken(store, request)
        if (token === 0 && !isTimeout) continue
        this.#locks.delete(request)
        respond({ type: 'number', value: token })
      }
    }
    const checked = this.#checkedRevision
    if (this.#watches.size === 0 || (checked === store.revision && !isTimeout)) return
    this.#checkedRevision = store.revision
    const { oldestRevision } = store.history
    const changed = store.history.listAfter(checked).map(({ key }) => key)
    changed.sort()
    // A client resumes from the last revision that it was sent, so that must not get too old.
    const ageLimit = store.history.findRecentRevision()
    for (const [watch, respond] of this.#watches) {
      const key = changed[countBefore(changed, (other) => other < watch.start)]
      const isSelected = key !== undefined && key < watch.end
      if (!isSelected && !isTimeout && watch.after >= ageLimit && checked >= oldestRevision)
        continue
      this.#watches.delete(watch)
      respond(readEvents(store, watch, Math.max(checked, watch.after)))
    }
  }

  answerAll(reply: Reply): void {
    for (const respond of [...this.#watches.values(), ...this.#locks.values()]) respond(reply)
    this.#watches.clear()
    this.#locks.clear()
  }
}
