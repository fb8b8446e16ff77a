/**
 * Takes the plain reads of transactions to the coordinator; see protocol/reads.ts. They travel with
 * requests that are sent anyway: registrations, and in the process of `tx.run` also the
 * commit. Only the reads that a called service has left at its end need a request of their own.
 */
import {
  currentContext,
  currentPart,
  runWithContext,
  type RequestContext,
  type ScopeCheck,
} from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import { isSetteeCoordinator } from '../protocol/branch-location.ts'
import { BranchType, MessageType, ResultCode } from '../protocol/index.ts'
import type { GlobalLockQueryResponse } from '../protocol/index.ts'
import { blockedData, encodeReads, prependReads, type ReadRows } from '../protocol/reads.ts'
import { callWithRetry } from './call-with-retry.ts'
import type { CoordinatorLink } from './coordinator-link.ts'
import { ReadSet, type ReadBatch } from './read-set.ts'

export type Isolation = 'READ_COMMITTED' | 'READ_UNCOMMITTED'

/** The context key of the xid whose reads are not checked. */
const uncheckedXid: unique symbol = Symbol.for('settee.transaction.uncheckedReads')
type IsolatedContext = RequestContext & { readonly [uncheckedXid]?: string | undefined }

/** Returns `work` with this isolation. @throws SETTEE_TX_BAD_OPTION. */
export function withIsolation<Result>(
  isolation: Isolation | undefined,
  work: () => Result,
): () => Result {
  if (isolation === undefined) return work
  if (isolation !== 'READ_COMMITTED' && isolation !== 'READ_UNCOMMITTED')
    throw badOption("isolation must be 'READ_COMMITTED' or 'READ_UNCOMMITTED'")
  return () => {
    const context = currentContext()
    const xid = isolation === 'READ_UNCOMMITTED' ? context.xid : undefined
    return runWithContext({ ...context, [uncheckedXid]: xid } as IsolatedContext, work)
  }
}

interface JoinedReads extends ScopeCheck {
  readonly reads: ReadSet
}

export class ReadChecks {
  /** By xid, for the transactions that `tx.run` will commit in this process. */
  readonly #owned = new Map<string, ReadSet | undefined>()
  readonly #link: CoordinatorLink
  readonly #timeoutMs: number

  /** @param link that of the resource manager. */
  constructor(link: CoordinatorLink, timeoutMs: number) {
    this.#link = link
    this.#timeoutMs = timeoutMs
  }

  own(xid: string): void {
    this.#owned.set(xid, undefined)
  }

  disown(xid: string): void {
    this.#owned.delete(xid)
  }

  /** See `InternalResourceHost`. */
  readonly readSetOf = (xid: string | undefined): ReadSet | undefined => {
    const context: IsolatedContext = currentContext()
    const scope = currentPart(context)?.scope
    if (xid === undefined || scope?.xid !== xid || scope.state !== 'open') return undefined
    if (context[uncheckedXid] === xid || this.#isUnsupported()) return undefined
    if (this.#owned.has(xid)) {
      const reads = this.#owned.get(xid) ?? new ReadSet(xid, this.#link.clock)
      this.#owned.set(xid, reads)
      return reads
    }
    return scope.checkOf<JoinedReads>(this, () => {
      const reads = new ReadSet(xid, this.#link.clock)
      return { reads, run: () => this.check(xid, reads.batch('final')) }
    }).reads
  }

  /** Returns the reads for the commit of `xid`. */
  forCommit(xid: string): ReadBatch | undefined {
    return this.#isUnsupported() ? undefined : this.#owned.get(xid)?.batch('final')
  }

  /**
   * Returns the reads for the registration of an AT branch in the current scope. A transaction that
   * can no longer commit must not write, or its rollback would fail the next reader in turn.
   */
  forBranch(xid: string): ReadBatch | undefined {
    const owned = this.#owned.get(xid)
    const reads = owned ?? currentPart()?.scope.checkOf<JoinedReads>(this)?.reads
    if (reads === undefined || !isSetteeCoordinator(this.#link.serverVersion)) return undefined
    return reads.batch(owned === undefined ? 'ended' : 'early')
  }

  /**
   * Sends reads in a request of their own.
   * @throws SETTEE_TX_LOCK_CONFLICT, and the errors of a request to the coordinator.
   */
  async check(xid: string, batch: ReadBatch | undefined): Promise<void> {
    if (batch === undefined) return
    for (;;) {
      const { resultCode, msg } = await this.#query(xid, () => batch.encode())
      if (resultCode === ResultCode.Success) return batch.accept()
      const conflict = batch.judge(msg)
      if (conflict !== undefined) throw conflict
    }
  }

  /** See `InternalResourceHost`. A lost report is harmless, because the caller repeats it. */
  readonly reportBlocked = async (xid: string, rows: readonly ReadRows[]): Promise<void> => {
    if (!this.#link.isReady || this.#isUnsupported()) return
    const reads = rows.map((one) => ({ ...one, endedAgoMs: 0 }))
    const data = prependReads(encodeReads({ reads, checkedAt: 0 }), blockedData)
    await this.#query(xid, () => data, 1).catch(() => {})
  }

  /** Seata's coordinator cannot check reads. Before the first connection, that is not known. */
  #isUnsupported(): boolean {
    const { serverVersion } = this.#link
    return serverVersion !== '' && !isSetteeCoordinator(serverVersion)
  }

  #query(
    xid: string,
    encode: () => string,
    maxAttempts?: number,
  ): Promise<GlobalLockQueryResponse> {
    const type = MessageType.GlobalLockQuery
    const request = { type, xid, branchType: BranchType.AT, resourceId: '', lockKey: '' } as const
    return callWithRetry<typeof type>(
      this.#link,
      { ...request, applicationData: encode() },
      { limitMs: this.#timeoutMs, attemptMs: this.#timeoutMs, ...(maxAttempts && { maxAttempts }) },
    )
  }
}
