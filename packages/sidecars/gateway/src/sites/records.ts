/**
 * Decides which known site each entry of a gateway's file is. A site is recognised by the certificates
 * that the file accepts for it, so no site can claim the id of another. See docs/gateway/sites.md.
 */
import type { SiteEntry, SiteRecord } from './protocol.ts'

export interface Assignment {
  /** All records, with what the entries have added. */
  readonly records: readonly SiteRecord[]
  /** For each entry, its id; undefined until the site has stated its uid. */
  readonly ids: readonly (string | undefined)[]
}

const maxNames = 32
const maxUids = 4
/** Besides those that the file lists now. */
const maxFormerCredentials = 16
const maxIdLength = 63

/** @param ownName the name of the gateway's own site. */
export function assignIds(
  known: readonly SiteRecord[],
  entries: readonly SiteEntry[],
  ownName: string,
): Assignment {
  const ids = entries.map(({ id }) => id)
  const listVacant = (): SiteRecord[] => known.filter(({ id }) => !ids.includes(id))
  // If a record fits two entries, the one with its name gets it.
  for (const needsName of [true, false]) {
    for (const [i, { name, credentials }] of entries.entries()) {
      ids[i] ??= listVacant().find(
        (one) => overlaps(one.credentials, credentials) && (!needsName || one.names.includes(name)),
      )?.id
    }
  }
  const isFree = (id: string): boolean => !ids.includes(id) && !known.some((one) => one.id === id)
  for (const [i, { remembered }] of entries.entries())
    if (remembered !== undefined && isFree(remembered.id)) ids[i] ??= remembered.id
  for (const [i, entry] of entries.entries()) {
    if (ids[i] !== undefined) continue
    const namesakes = listVacant().filter(({ names }) => names.includes(entry.name))
    if (entry.uid === undefined && namesakes.some(({ uids }) => uids.length > 0)) continue
    ids[i] = namesakes.findLast((one) => isSameSite(one, entry))?.id ?? findFreeId(entry, isFree)
  }
  let records = known
  for (const [i, entry] of entries.entries())
    if (ids[i] !== undefined) records = addEntry(records, ids[i], entry, ownName)
  // A record whose certificates have all moved to another one stands for no site any more.
  return { records: records.filter(({ credentials }) => credentials.length > 0), ids }
}

/**
 * Returns the id of a site that has left the file and may be the same as `record`, which only an
 * operator can tell: the two share a name or a uid, but no certificate.
 */
export function findLookalike(
  { records, ids }: Assignment,
  record: SiteRecord,
): string | undefined {
  return records
    .slice(0, records.indexOf(record))
    .findLast(
      ({ id, names, uids }) =>
        !ids.includes(id) && (overlaps(names, record.names) || overlaps(uids, record.uids)),
    )?.id
}

/** Whether an entry with a known name and other certificates is the site that had this name. */
function isSameSite(record: SiteRecord, { uid = '', credentials }: SiteEntry): boolean {
  if (record.uids.length > 0) return record.uids.includes(uid)
  // A site of release 0.2.0 has no uid, so its authority or its certificate name must have stayed.
  return overlaps(record.credentials.flatMap(partsOf), credentials.flatMap(partsOf))
}

function partsOf(credential: string): string[] {
  return credential.split('.')
}

function findFreeId({ name }: SiteEntry, isFree: (id: string) => boolean): string {
  for (let count = 1; ; count++) {
    const suffix = count === 1 ? '' : `-${count}`
    const id = name.slice(0, maxIdLength - suffix.length) + suffix
    if (isFree(id)) return id
  }
}

/** The entry's credentials move to the record `id`, so that each belongs to one site. */
function addEntry(
  records: readonly SiteRecord[],
  id: string,
  entry: SiteEntry,
  ownName: string,
): SiteRecord[] {
  const { name, credentials, uid, remembered } = entry
  const isFormer = (credential: string): boolean => !credentials.includes(credential)
  const others = records.filter((one) => one.id !== id)
  const merged = others.filter(
    (one) => one.credentials.length > 0 && !one.credentials.some(isFormer),
  )
  const before = records.find((one) => one.id === id)
  const names = unite(
    before?.names,
    remembered?.names,
    entry.formerNames,
    entry.id === undefined ? [] : [id],
    merged.flatMap((one) => one.names),
    [name],
  )
  const all = unite(before?.credentials, credentials)
  const dropped = all.filter(isFormer).slice(0, -maxFormerCredentials)
  const record = {
    ...before,
    id,
    names: names.length <= maxNames ? names : unite([names[0]!], names.slice(2 - maxNames), [name]),
    credentials: all.filter((one) => !dropped.includes(one)),
    uids: unite(before?.uids, uid ? [uid] : []).slice(-maxUids),
    firstOwnName: before?.firstOwnName ?? remembered?.firstOwnName ?? ownName,
  }
  const changed = records.map((one) =>
    one === before ? record : { ...one, credentials: one.credentials.filter(isFormer) },
  )
  return before === undefined ? [...changed, record] : changed
}

function unite(...lists: readonly (readonly string[] | undefined)[]): string[] {
  return [...new Set(lists.flatMap((list) => list ?? []))]
}

function overlaps(one: readonly string[], other: readonly string[]): boolean {
  return one.some((item) => other.includes(item))
}
