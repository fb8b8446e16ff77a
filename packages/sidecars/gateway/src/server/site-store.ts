/** Stores the ids of other sites and the times of their tries, and checks the tries of this site. */
import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { AppContext } from '@settee/boot/internal'
import { documentsOf } from '@settee/config/internal/module'
import { messageOf, type Caller } from '@settee/kit/internal'
import * as v from 'valibot'
import { SiteRecord, TryPeriods, type SitesRequest, type SitesResponse } from '../sites/protocol.ts'
import { assignIds, findLookalike } from '../sites/records.ts'
import { latestOf, mergePeriods, type TryPeriod } from '../sites/try-periods.ts'
import { listPendingSites } from './branches.ts'
import { by, format, keyOf, readDocument, writeUnlogged } from './documents.ts'
import { readLostTimes, storeGaps } from './id-gaps.ts'
import { requireGateway } from './site-rights.ts'

/** @format */
const SitesDocument = v.object({ format: v.number(), uid: v.string(), sites: v.array(SiteRecord) })
/** By the id of each site: the time of its latest try at this site, and when it has made tries. @format */
const TriesDocument = v.object({
  format: v.number(),
  tries: v.record(v.string(), v.number()),
  periods: v.optional(v.record(v.string(), TryPeriods)),
})

/** The times of tries change all the time, and an older one still reveals most restores. */
const triesWriteEveryMs = 10_000
/** The other site states the times, and must not be able to fill the change log. */
const lostTryWriteEveryMs = 3_600_000

export class SiteStore {
  readonly #ctx: AppContext
  #lastRequest: Promise<unknown> = Promise.resolve()
  #triesWrittenMs = -Infinity

  constructor(ctx: AppContext) {
    this.#ctx = ctx
  }

  /** Called when this node has become the leader. Without gateways it stores nothing. It never rejects. */
  async open(): Promise<void> {
    if (documentsOf(this.#ctx).read(keyOf('sites')) === undefined) return
    await this.#enqueue(() => storeGaps(this.#ctx, true)).catch((error: unknown) =>
      this.#ctx.log.warn(
        `the coordinator's downtime is not stored, so a restore may go unreported after the next restart: ${messageOf(error)}`,
      ),
    )
  }

  /** Resolves when what the answer says is durable. @throws SETTEE_ACCESS_DENIED. */
  identify(request: SitesRequest, caller: Caller | undefined): Promise<SitesResponse> {
    return this.#enqueue(() => this.#identifyNow(request, caller))
  }

  #enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    const response = this.#lastRequest.then(work)
    this.#lastRequest = response.catch(() => {})
    return response
  }

  async #identifyNow(request: SitesRequest, caller: Caller | undefined): Promise<SitesResponse> {
    const { site, uid: knownUid, entries, isReadOnly } = request
    const ctx = this.#ctx
    const { value: stored, version } = readDocument(ctx, 'sites', SitesDocument)
    const uid = stored?.uid ?? (knownUid || randomUUID())
    const assigned = assignIds(stored?.sites ?? [], entries, site)
    const { ids } = assigned
    const isLost = readLostTimes(ctx)
    const records = assigned.records.map((record) =>
      this.#addLostTries(record, entries[ids.indexOf(record.id)]?.ownTriesAt.filter(isLost) ?? []),
    )
    const next = v.parse(SitesDocument, { format, uid, sites: records })
    if (isReadOnly !== true) {
      // An entry under a new name can take over the record of a site, or a part of it.
      const isChanged = (record: SiteRecord): boolean =>
        ids.includes(record.id) || !next.sites.some((one) => isDeepStrictEqual(one, record))
      const storedNames = stored?.sites.filter(isChanged).flatMap(({ names }) => names) ?? []
      const givenNames = entries.flatMap(({ name, formerNames = [] }) => [name, ...formerNames])
      requireGateway(ctx.access, caller, [...givenNames, ...storedNames])
      if (stored === undefined) await storeGaps(ctx, false)
      // This repeats a write that has failed in `open`. Known sites go on working without it.
      else await storeGaps(ctx, true).catch(() => {})
    }
    if (isReadOnly !== true && JSON.stringify(next) !== JSON.stringify(stored)) {
      const options = { by, why: 'the sites of a gateway', type: 'json', ifVersion: version }
      await documentsOf(ctx).write(keyOf('sites'), JSON.stringify(next, null, 2), options)
    }
    const tries = await this.#storeTries(ids, request)
    const isKnown = (name: string): boolean => records.some(({ names }) => names.includes(name))
    return {
      uid,
      canCheckTries: stored !== undefined || isReadOnly !== true,
      sites: ids.map((id) => {
        const record = records.find((one) => one.id === id)
        if (record === undefined) return null
        const lookalike = findLookalike({ records, ids }, record)
        return { record, theirTries: tries.get(record.id) ?? [], lookalike }
      }),
      otherIds: records.map(({ id }) => id).filter((id) => !ids.includes(id)),
      unknownNames: listPendingSites(ctx).filter((name) => !isKnown(name)),
    }
  }

  #addLostTries(record: SiteRecord, triesAt: readonly number[]): SiteRecord {
    const at = Math.max(0, ...triesAt)
    const foundAt = Math.floor(this.#ctx.clock.now())
    const { at: knownAt = 0, foundAt: lastFoundAt = 0 } = record.lostTry ?? {}
    if (at <= knownAt || foundAt - lastFoundAt < lostTryWriteEveryMs) return record
    return { ...record, lostTry: { at, foundAt } }
  }

  /** Gateways repeat the times, so one that is not written now is written later. */
  async #storeTries(
    ids: readonly (string | undefined)[],
    { entries, isLast, isReadOnly }: SitesRequest,
  ): Promise<ReadonlyMap<string, TryPeriod[]>> {
    const { value, version } = readDocument(this.#ctx, 'tries', TriesDocument)
    const stored = new Map<string, TryPeriod[]>(Object.entries(value?.periods ?? {}))
    for (const [id, at] of Object.entries(value?.tries ?? {}))
      stored.set(id, mergePeriods(stored.get(id) ?? [], [[at, at]]))
    const all = new Map(stored)
    for (const [i, { theirTries }] of entries.entries()) {
      if (ids[i] !== undefined && theirTries.length > 0)
        all.set(ids[i], mergePeriods(all.get(ids[i]) ?? [], theirTries))
    }
    const nowMs = this.#ctx.clock.monotonic()
    const isDue = isLast || nowMs - this.#triesWrittenMs >= triesWriteEveryMs
    if (!isDue || isReadOnly === true || isDeepStrictEqual(all, stored)) return all
    this.#triesWrittenMs = nowMs
    const tries = Object.fromEntries(all.entries().map(([id, periods]) => [id, latestOf(periods)]))
    await writeUnlogged(this.#ctx, 'tries', { tries, periods: Object.fromEntries(all) }, version)
    return all
  }
}
