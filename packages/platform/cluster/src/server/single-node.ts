/**
 * With `--cluster.single`, decides whether a starting node is alone. The lease of a killed node
 * still names that node, so only a renewal proves that another node runs. That needs no connection
 * between the two machines, and no comparison of their clocks.
 */
import type { LeaseView } from '../core/engine.ts'
import { clusterError } from '../errors.ts'

export class SingleNodeCheck {
  readonly #outcome = Promise.withResolvers<void>()
  #otherLease: LeaseView | undefined

  constructor() {
    // The journal may end before `join` waits for the outcome.
    this.#outcome.promise.catch(() => {})
  }

  /** Resolves when this node leads. */
  get outcome(): Promise<void> {
    return this.#outcome.promise
  }

  /**
   * Takes each view of a lease that another node holds.
   * @throws SETTEE_CLUSTER_NOT_SINGLE if that node runs, which ends the journal.
   */
  checkLease(view: LeaseView): void {
    const first = (this.#otherLease ??= view)
    if (view.epoch === first.epoch && view.beat === first.beat) return
    throw clusterError(
      'SETTEE_CLUSTER_NOT_SINGLE',
      'another process is running with the same journal; stop it, or start this node without --cluster.single',
    )
  }

  onLead(): void {
    this.#outcome.resolve()
  }

  onFailed(error: unknown): void {
    this.#outcome.reject(error)
  }
}
