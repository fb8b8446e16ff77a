/**
 * The pools of this process that have one resource id. They may differ in their login and options,
 * and even in their database, so phase two runs only on a pool that has evidence for the branch:
 *
 *     the branch       best evidence             accepted too, unless the call is strict
 *     has a stamp      the stamp matches         the database holds the branch (it was restored)
 *     has no stamp     the database holds it     none: the coordinator has chosen this process
 */
import { describeError, isSetteeError } from '@settee/kit/internal'
import type { Long } from '@settee/wire/internal'
import type { RepairChoice } from '../api.ts'
import { txError } from '../errors.ts'
import { txMessageCatalog } from '../message-catalog.ts'
import { readLocation } from '../protocol/branch-location.ts'
import type { BranchStatus, BranchType } from '../protocol/status.ts'
import type { Resource } from './resource.ts'

/** A resource that can tell whether a branch belongs to its database. */
export interface DatabaseResource extends Resource {
  /** The id that releases before 0.4.0 give this pool, if it is another one. */
  readonly formerResourceId?: string | undefined
  /** `DatabaseIdentity` of `@settee/drivers` documents the members. */
  readonly identity: {
    readonly lastUse: { readonly database: string; readonly atMs: number } | undefined
    hasIssued(stamp: string): boolean
    compare(stamp: string, maxAgeMs: number): Promise<'sameLogin' | 'same' | 'unknown'>
    isDenied(error: unknown): boolean
  }
  /** Whether the database has the branch's undo log, prepared transaction or proof row. */
  holdsBranch(xid: string, branchId: Long): Promise<boolean>
  /**
   * Like `rollbackBranch`, but rejects for a missing privilege instead of asking for an operator,
   * because the login that wrote the branch may have it. Default: `rollbackBranch`.
   */
  rollBackAsOtherLogin?(
    xid: string,
    branchId: Long,
    choice?: RepairChoice,
    applicationData?: string,
  ): Promise<BranchStatus>
}

export function isDatabaseResource(resource: Resource): resource is DatabaseResource {
  return 'holdsBranch' in resource && (resource as Partial<DatabaseResource>).identity !== undefined
}

interface Search {
  readonly xid: string
  readonly branchId: Long
  /** See `identity.compare`. */
  readonly maxAgeMs: number
  /** The pools that could not be asked, or may not write. */
  readonly failures: Map<DatabaseResource, unknown>
}

/** Commits come in batches, which share one answer of the server. */
const commitMaxAgeMs = 1000
/** Beyond this number, a pool is dropped if another has written to its database more recently. */
const maxMembers = 100

export class ResourceGroup implements Resource {
  readonly resourceId: string
  readonly branchType: BranchType
  readonly maxBatchedCommits: number
  /** The newest first. */
  #members: readonly DatabaseResource[] = []
  #formerIds: readonly string[] | undefined

  constructor(resourceId: string, { branchType, maxBatchedCommits = 0 }: Resource) {
    this.resourceId = resourceId
    this.branchType = branchType
    this.maxBatchedCommits = maxBatchedCommits
  }

  /** The other ids that releases before 0.4.0 give these pools; undefined if there are none. */
  get formerIds(): readonly string[] | undefined {
    return this.#formerIds
  }

  /** The id that releases before 0.4.0 give all of these pools, or else the present id. */
  get sharedFormerId(): string {
    const [id = this.resourceId] = this.#formerIds ?? []
    return this.#members.every((one) => one.formerResourceId === id) ? id : this.resourceId
  }

  add(member: DatabaseResource): void {
    this.#members = [member, ...this.#members]
    const { formerResourceId = this.resourceId } = member
    if (formerResourceId !== this.resourceId)
      this.#formerIds = [...new Set(this.#formerIds).add(formerResourceId)]
  }

  remove(member: DatabaseResource): void {
    this.#members = this.#members.filter((one) => one !== member)
  }

  /** Returns the pool to drop, so that short-lived pools and logins do not accumulate. */
  findSurplus(): DatabaseResource | undefined {
    if (this.#members.length <= maxMembers) return undefined
    const uses = this.#members
      .flatMap((member) => (member.identity.lastUse ? { member, ...member.identity.lastUse } : []))
      .toSorted((one, other) => one.atMs - other.atMs)
    const newest = new Map(uses.map(({ database, member }) => [database, member]))
    return uses.find(({ database, member }) => newest.get(database) !== member)?.member
  }

  commitBranch(xid: string, branchId: Long, data = ''): Promise<BranchStatus> {
    const search = { xid, branchId, maxAgeMs: commitMaxAgeMs, failures: new Map() }
    return this.#end(search, data, (member) => member.commitBranch(xid, branchId, data))
  }

  rollbackBranch(
    xid: string,
    branchId: Long,
    choice?: RepairChoice,
    data = '',
  ): Promise<BranchStatus> {
    const search = { xid, branchId, maxAgeMs: 0, failures: new Map() }
    return this.#end(search, data, async (member, matchedStamp, isSameLogin) => {
      const status =
        isSameLogin || member.rollBackAsOtherLogin === undefined
          ? await member.rollbackBranch(xid, branchId, choice, data)
          : await member.rollBackAsOtherLogin(xid, branchId, choice, data)
      // The rollback may have had to open a new connection, which can lead to another server.
      if (matchedStamp && (await member.identity.compare(matchedStamp, 0)) === 'unknown')
        throw this.#otherDatabaseError()
      return status
    })
  }

  async deleteUndoLogs(saveDays: number): Promise<void> {
    const deletions = this.#members.map((member) => member.deleteUndoLogs(saveDays))
    const results = await Promise.allSettled(deletions)
    if (results.every(({ status }) => status === 'rejected')) await deletions[0]
  }

  /** The resource manager closes the members, because one can be in two groups. */
  async close(): Promise<void> {}

  async #end(
    search: Search,
    applicationData: string,
    end: (...candidate: Candidate) => Promise<BranchStatus>,
  ): Promise<BranchStatus> {
    const { stamp, isStrict = false } = readLocation(applicationData)
    const tryEnd = (candidate: Candidate): Promise<BranchStatus | undefined> =>
      end(...candidate).catch((error: unknown) => {
        if (!candidate[0].identity.isDenied(error)) throw error
        return void search.failures.set(candidate[0], error)
      })
    // Nearly every branch is ended by the pool that wrote it, which needs no search.
    const writer = this.#members.find(({ identity }) => identity.hasIssued(stamp ?? ''))
    const match = await writer?.identity
      .compare(stamp!, search.maxAgeMs)
      .catch((error: unknown) => void search.failures.set(writer, error))
    if (match === 'sameLogin') {
      const status = await tryEnd([writer!, stamp!, true])
      if (status !== undefined) return status
    }
    const candidates =
      stamp === undefined
        ? this.#findWithoutStamp(search, isStrict)
        : this.#findByStamp(search, stamp, isStrict)
    for await (const candidate of candidates) {
      const status = await tryEnd(candidate)
      if (status !== undefined) return status
    }
    const [cause] = search.failures.values()
    if (cause === undefined) throw this.#otherDatabaseError()
    if (isSetteeError(cause, 'SETTEE_TX_DATABASE_UNAVAILABLE')) throw cause
    const message = txMessageCatalog.format('database.unusable', { error: describeError(cause) })
    throw txError('SETTEE_TX_DATABASE_UNAVAILABLE', message, { cause })
  }

  /** Prefers the login that wrote the branch, which has the rights to its tables. */
  async *#findByStamp(search: Search, stamp: string, isStrict: boolean): AsyncIterable<Candidate> {
    const compare = ({ identity }: DatabaseResource) => identity.compare(stamp, search.maxAgeMs)
    const otherLogins: Candidate[] = []
    for await (const [member, match] of ask(search, this.#members, compare)) {
      if (match === 'sameLogin') yield [member, stamp, true]
      else if (match === 'same') otherLogins.push([member, stamp])
    }
    yield* otherLogins
    if (!isStrict) yield* findHolders(search, this.#members)
  }

  async *#findWithoutStamp(search: Search, isStrict: boolean): AsyncIterable<Candidate> {
    const members = this.#members
    if (isStrict || members.length > 1) yield* findHolders(search, members)
    const usable = members.filter((one) => !search.failures.has(one))
    // Several databases can have one former id. One that has not answered may hold the branch.
    const answeredIds = new Set(usable.map(({ resourceId }) => resourceId))
    if (isStrict || members.some(({ resourceId }) => !answeredIds.has(resourceId))) return
    for (const member of usable) yield [member]
  }

  #otherDatabaseError(): Error {
    const message = txMessageCatalog.format('database.other', { resourceId: this.resourceId })
    return txError('SETTEE_TX_DATABASE_UNAVAILABLE', message)
  }
}

type Candidate = readonly [member: DatabaseResource, matchedStamp?: string, isSameLogin?: true]

async function* findHolders(
  search: Search,
  members: readonly DatabaseResource[],
): AsyncIterable<Candidate> {
  const holds = async (member: DatabaseResource): Promise<boolean> => {
    // This rejects on a replica, which holds the branch too.
    await member.identity.compare('', search.maxAgeMs)
    return member.holdsBranch(search.xid, search.branchId)
  }
  for await (const [member, isHeld] of ask(search, members, holds)) if (isHeld) yield [member]
}

/** Yields the answers as they arrive, so that a database that is down delays no other. */
async function* ask<Answer>(
  { failures }: Search,
  members: readonly DatabaseResource[],
  question: (member: DatabaseResource) => Promise<Answer>,
): AsyncIterable<readonly [DatabaseResource, Answer | undefined]> {
  const answerOf = async (member: DatabaseResource) =>
    [member, await question(member).catch((error) => void failures.set(member, error))] as const
  const usable = members.filter((member) => !failures.has(member))
  const pending = new Map(usable.map((member) => [member, answerOf(member)]))
  while (pending.size > 0) {
    const answer = await Promise.race(pending.values())
    pending.delete(answer[0])
    yield answer
  }
}
