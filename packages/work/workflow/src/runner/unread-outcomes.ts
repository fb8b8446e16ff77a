/** Keeps the outcomes that the function was given, until it is certain that the code has read them. */
import type { PromiseNode } from './promise-graph.ts'

export interface UnreadOutcome {
  /** Empty for an operation that was refused before it began. */
  readonly key: string
  readonly attention: 'ignored' | 'lost'
  readonly error?: unknown
}

interface Delivery extends Omit<UnreadOutcome, 'attention'> {
  readonly node: PromiseNode
  /** It went to an async function that had lost a race by then. */
  readonly crossesAwaits: boolean
}

const minPruneAt = 100

export class UnreadOutcomes {
  #deliveries: Delivery[] = []
  /** The deliveries that were read are dropped at this count, which keeps the cost linear. */
  #pruneAt = minPruneAt

  get candidateCount(): number {
    return this.#deliveries.length
  }

  add(key: string, node: PromiseNode, error?: unknown): void {
    const isRead = node.findAttention() === 'read'
    if (!isRead || node.findAttention(true) === 'lost')
      this.#deliveries.push({ key, node, error, crossesAwaits: isRead })
    if (this.#deliveries.length >= this.#pruneAt) this.list()
  }

  list(): UnreadOutcome[] {
    const unread: UnreadOutcome[] = []
    this.#deliveries = this.#deliveries.filter(({ key, node, error, crossesAwaits }) => {
      const attention = node.findAttention(crossesAwaits)
      if (attention === 'ignored' || attention === 'lost') unread.push({ key, attention, error })
      return attention !== 'read'
    })
    this.#pruneAt = Math.max(2 * this.#deliveries.length, minPruneAt)
    return unread
  }
}
