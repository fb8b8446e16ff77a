/**
 * Says whether the outcome of a promise can still reach the workflow's code. An edge leads from a
 * promise to the one that depends on it.
 */

/**
 * - `read`: code has awaited the outcome.
 * - `pending`: code may yet get it.
 * - `ignored`: nothing has subscribed to the promise.
 * - `lost`: every path from it leads to a combinator that has ended without it.
 */
export type Attention = 'read' | 'pending' | 'ignored' | 'lost'

export interface Edge {
  /** The target of an `await` is the promise of the async function. */
  readonly kind: 'then' | 'finally' | 'combinator' | 'await'
  /** Undefined if it is not known. */
  readonly target: PromiseNode | undefined
  /** Only a combinator can end without the outcome. */
  readonly state?: 'open' | 'delivered' | 'lost'
}

/** A promise with more subscribers counts as read, so that a loop cannot pile up edges. */
const maxEdges = 32

export class PromiseNode {
  hasSubscribers = false
  /** The subscriptions that have no edge. */
  readCount = 0
  /** Its result is decided, although it may still follow another promise. */
  isResolved = false
  isCombination = false
  /** It was taken for the promise of an async function, and has turned out not to be that. */
  isMisattributed = false
  readonly #onSubscribe: (() => void) | undefined
  #edges: Edge[] = []
  #isAwaited = false
  /** The promises that were found to be lost on a path through this one. */
  #lostSources: Set<PromiseNode> | undefined

  /** @param onSubscribe is also called when a promise that made this one lost gets a subscriber. */
  constructor(onSubscribe?: () => void) {
    this.#onSubscribe = onSubscribe
  }

  /** Whether a callback would run, even if nothing waits for what it returns. */
  get feedsCode(): boolean {
    return this.#edges.some(({ kind, target, state }) =>
      kind === 'then' ? target!.feedsCode : state !== 'lost',
    )
  }

  subscribe(): void {
    this.hasSubscribers = true
    this.#onSubscribe?.()
    if (this.#lostSources === undefined) return
    for (const source of this.#lostSources) source.#onSubscribe?.()
    this.#lostSources = undefined
  }

  addEdge(edge: Edge): void {
    if (this.#edges.length === maxEdges)
      this.#edges = this.#edges.filter(({ state }) => state !== 'lost')
    if (this.#edges.length < maxEdges) this.#edges.push(edge)
    else this.readCount++
    this.#isAwaited ||= edge.kind === 'await'
  }

  /** @param crossesAwaits whether an outcome is lost if the async function that awaits it is lost. */
  findAttention(crossesAwaits = false): Attention {
    if (!this.hasSubscribers) return 'ignored'
    if (this.#isRead(crossesAwaits)) return 'read'
    // The usual case needs no search: the workflow's function itself awaits the promise.
    const first = this.#edges[0]
    if (first?.kind === 'await' && first.target !== undefined && first.target.readCount > 0)
      return 'read'
    const reached = new Set<PromiseNode>([this])
    let mayBeLost = false
    for (const node of reached) {
      if (!node.hasSubscribers) return 'pending'
      if (node.#isRead(crossesAwaits)) return mayBeLost ? 'pending' : 'read'
      for (const edge of node.#edges) {
        if (edge.state === 'lost') continue
        if (!hasTarget(edge)) return 'pending'
        mayBeLost ||= edge.state === 'open'
        reached.add(edge.target!)
      }
    }
    if (!crossesAwaits) this.#wakeWith(reached)
    return 'lost'
  }

  #isRead(crossesAwaits: boolean): boolean {
    return this.readCount > 0 || (this.#isAwaited && !crossesAwaits)
  }

  #wakeWith(nodes: ReadonlySet<PromiseNode>): void {
    for (const node of nodes) if (node !== this) (node.#lostSources ??= new Set()).add(this)
  }
}

function hasTarget({ kind, target }: Edge): boolean {
  return target !== undefined && !(kind === 'await' && target.isMisattributed)
}
