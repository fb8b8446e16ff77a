/**
 * After a retry, requests can come at other moments than before. Each key stays with the function
 * or the handler that has had it, or else one would repeat its effect and the other would skip its own.
 */
import { Queue } from '@settee/kit/internal'
import type { History } from '../core/history.ts'
import { handlerScopePrefix } from '../core/request-entries.ts'
import type { Place } from './request.ts'

export class KeyOwners {
  readonly #history: History
  /** The keys that others have passed over, by owner and label. */
  readonly #reserved = new Map<string, Queue<string>>()

  constructor(history: History) {
    this.#history = history
  }

  /** A key never changes its owner, so every replay makes the same choice. */
  take(label: string, place: Place | undefined, nextKey: () => string): string {
    let branch = place?.branch
    while (branch?.parent !== undefined) branch = branch.parent.branch
    const taker = ownerOf(branch?.scope)
    const reserved = this.#reserved.get(`${taker}/${label}`)?.shift()
    if (reserved !== undefined) return reserved
    for (;;) {
      const key = nextKey()
      const owner = this.#findOwner(key) ?? taker
      if (owner === taker) return key
      const queue = this.#reserved.get(`${owner}/${label}`) ?? new Queue<string>()
      this.#reserved.set(`${owner}/${label}`, queue)
      queue.push(key)
    }
  }

  #findOwner(key: string): string | undefined {
    const operation = this.#history.find(key)
    let scope: string | undefined
    for (let at = operation?.begin.place; at; at = this.#history.find(at.scope)?.begin.place)
      scope = at.scope
    return operation && ownerOf(scope)
  }
}

/** Returns the key of a handler's scope, or '' for the function. */
function ownerOf(outermostScope = ''): string {
  return outermostScope.startsWith(handlerScopePrefix) ? outermostScope : ''
}
