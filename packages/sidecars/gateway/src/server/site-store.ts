/**
 * Stores the ids of other sites in documents of the module `config`. A document needs no new journal
 * stream, so earlier releases can still open the data.
 */
import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { ApiHandlers, AppContext } from '@settee/boot/internal'
import type { configApi } from '@settee/config/internal/api'
import { config, documentsOf } from '@settee/config/internal/module'
import { messageOf, refuseNewerVersion, type Caller } from '@settee/kit/internal'
import * as v from 'valibot'
import { gatewayError } from '../errors.ts'
import { SiteRecord, type SitesRequest, type SitesResponse } from '../sites/protocol.ts'
import { assignIds, findLookalike } from '../sites/records.ts'
import { hasLostTry, listPendingSites } from './branches.ts'
import { requireGateway } from './site-rights.ts'

/** @format */
const SitesDocument = v.object({ format: v.number(), uid: v.string(), sites: v.array(SiteRecord) })
/** The time of each site's latest try at this site, by its id. @format */
const TriesDocument = v.object({ format: v.number(), tries: v.record(v.string(), v.number()) })

const format = 1
const group = 'SETTEE_GATEWAY'
const by = 'gateway'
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

  /** Resolves when what the answer says is durable. @throws SETTEE_ACCESS_DENIED. */
  identify(request: SitesRequest, caller: Caller | undefined): Promise<SitesResponse> {
    const response = this.#lastRequest.then(() => this.#identifyNow(request, caller))
    this.#lastRequest = response.catch(() => {})
    return response
  }

  async #identifyNow(request: SitesRequest, caller: Caller | undefined): Promise<SitesResponse> {
    const { site, uid: knownUid, entries, isReadOnly } = request
    const ctx = this.#ctx
    const { value: stored, version } = this.#read('sites', SitesDocument)
    const uid = stored?.uid ?? (knownUid || randomUUID())
    const assigned = assignIds(stored?.sites ?? [], entries, site)
    const { ids } = assigned
    const records = assigned.records.map((record) =>
      this.#checkTries(record, entries[ids.indexOf(record.id)]?.ownTriesAt ?? []),
    )
    const next = v.parse(SitesDocument, { format, uid, sites: records })
    if (isReadOnly !== true) {
      // An entry under a new name can take over the record of a site, or a part of it.
      const isChanged = (record: SiteRecord): boolean =>
        ids.includes(record.id) || !next.sites.some((one) => isDeepStrictEqual(one, record))
      const storedNames = stored?.sites.filter(isChanged).flatMap(({ names }) => names) ?? []
      const givenNames = entries.flatMap(({ name, formerNames = [] }) => [name, ...formerNames])
      requireGateway(ctx.access, caller, [...givenNames, ...storedNames])
    }
    if (isReadOnly !== true && JSON.stringify(next) !== JSON.stringify(stored)) {
      const options = { by, why: 'the sites of a gateway', type: 'json', ifVersion: version }
      await documentsOf(ctx).write(keyOf('sites'), JSON.stringify(next, null, 2), options)
    }
    const tries = await this.#storeTries(ids, request)
    const isKnown = (name: string): boolean => records.some(({ names }) => names.includes(name))
    return {
      uid,
      sites: ids.map((id) => {
        const record = records.find((one) => one.id === id)
        if (record === undefined) return null
        const lookalike = findLookalike({ records, ids }, record)
        return { record, theirTryAt: tries.get(record.id) ?? 0, lookalike }
      }),
      otherIds: records.map(({ id }) => id).filter((id) => !ids.includes(id)),
      unknownNames: listPendingSites(ctx).filter((name) => !isKnown(name)),
    }
  }

  #checkTries(record: SiteRecord, triesAt: readonly number[]): SiteRecord {
    const at = Math.max(0, ...triesAt.filter((one) => hasLostTry(this.#ctx, one)))
    const foundAt = Math.floor(this.#ctx.clock.now())
    const { at: knownAt = 0, foundAt: lastFoundAt = 0 } = record.lostTry ?? {}
    if (at <= knownAt || foundAt - lastFoundAt < lostTryWriteEveryMs) return record
    return { ...record, lostTry: { at, foundAt } }
  }

  /** Gateways repeat the times, so one that is not written now is written later. */
  async #storeTries(
    ids: readonly (string | undefined)[],
    { entries, isLast, isReadOnly }: SitesRequest,
  ): Promise<ReadonlyMap<string, number>> {
    const { value, version: ifVersion } = this.#read('tries', TriesDocument)
    const tries = new Map(Object.entries(value?.tries ?? {}))
    let isChanged = false
    for (const [i, { theirTryAt }] of entries.entries()) {
      if (ids[i] === undefined || theirTryAt <= (tries.get(ids[i]) ?? 0)) continue
      tries.set(ids[i], theirTryAt)
      isChanged = true
    }
    const nowMs = this.#ctx.clock.monotonic()
    const isDue = isLast || nowMs - this.#triesWrittenMs >= triesWriteEveryMs
    if (!isChanged || !isDue || isReadOnly === true) return tries
    this.#triesWrittenMs = nowMs
    const { instance } = this.#ctx.modules.find(({ module }) => module === config)!
    const { publish } = instance.handlers as unknown as ApiHandlers<typeof configApi.methods>
    const content = JSON.stringify({ format, tries: Object.fromEntries(tries) })
    // This is no operator's change, so it gets no entry in the change log.
    const call = { by, why: '', describe() {} }
    await publish({ ...keyOf('tries'), content, type: 'json', ifVersion, dryRun: false }, call)
    return tries
  }

  #read<Schema extends v.GenericSchema>(
    dataId: string,
    schema: Schema,
  ): { readonly value: v.InferOutput<Schema> | undefined; readonly version: number } {
    const document = documentsOf(this.#ctx).read(keyOf(dataId))
    if (document === undefined) return { value: undefined, version: 0 }
    try {
      const fields = JSON.parse(document.content) as { readonly format?: unknown }
      refuseNewerVersion('it', Number(fields.format), format)
      return { value: v.parse(schema, fields), version: document.version }
    } catch (cause) {
      const advice = `restore an earlier version with settee config revert ${dataId} VERSION --group ${group}`
      const message = `the document "${dataId}" of the group ${group} cannot be read: ${messageOf(cause)}; ${advice}`
      throw gatewayError('SETTEE_GATEWAY_UNAVAILABLE', message, { cause })
    }
  }
}

function keyOf(dataId: string): { namespace: string; group: string; dataId: string } {
  return { namespace: 'default', group, dataId }
}
