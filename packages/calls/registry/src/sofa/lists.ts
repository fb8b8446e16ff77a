/** Selects and encodes the entries that a subscriber of SOFARegistry's protocol gets. */
import { parseEndpoint } from '../protocol/endpoint.ts'
import type { ListedEndpoint, ServiceList } from '../server/directory.ts'
import { preferRegistered } from '../server/kept-endpoints.ts'
import { encodePushStart, type SofaDataBox } from './messages.ts'

export interface ListView {
  /** Only the entries of this zone. Undefined means all. */
  readonly zone: string | undefined
  /** What the subscriber can use: any text, any endpoint that SOFARPC can parse, or only Bolt. */
  readonly form: 'text' | 'sofarpc' | 'bolt'
}

export interface EncodedList {
  readonly bytes: Buffer
  /** The first entry that was left out because SOFARPC cannot use it. */
  readonly unusableUrl: string | undefined
}

const encodedLists = new WeakMap<ServiceList['endpoints'], Map<string, EncodedList>>()
const boltSchemes = new Set(['', 'bolt', 'tr'])

/** SOFARPC subscribes in the group `SOFA`, and its names of Bolt services end with `@DEFAULT`. */
export function formOf(dataId: string, group: string): ListView['form'] {
  if (dataId.endsWith('@DEFAULT')) return 'bolt'
  return group === 'SOFA' ? 'sofarpc' : 'text'
}

/** Encodes a list once for all subscribers that have the same view. */
export function encodeList(list: ServiceList, view: ListView): EncodedList {
  const byView = encodedLists.get(list.endpoints) ?? new Map<string, EncodedList>()
  encodedLists.set(list.endpoints, byView)
  const key = view.zone === undefined ? view.form : `${view.form} ${view.zone}`
  if (!byView.has(key)) byView.set(key, selectEntries(list, view))
  return byView.get(key)!
}

function selectEntries({ endpoints }: ServiceList, view: ListView): EncodedList {
  const usable: ListedEndpoint[] = []
  let unusableUrl: string | undefined
  for (const endpoint of endpoints) {
    const { url, zone } = endpoint
    if (view.zone !== undefined && zone !== view.zone) continue
    const data = view.form === 'text' ? url : formatForSofaRpc(url, view.form === 'bolt')
    if (data === undefined) unusableUrl ??= url
    else usable.push({ ...endpoint, url: data })
  }
  const byZone = Object.create(null) as Record<string, SofaDataBox[]>
  for (const { url, zone } of preferRegistered(usable)) (byZone[zone] ??= []).push({ data: url })
  return { bytes: encodePushStart(byZone), unusableUrl }
}

/**
 * SOFARPC drops the whole list if it cannot parse one entry, as with an IPv6 address. An entry of
 * another protocol would delay each update by its connect timeout.
 */
function formatForSofaRpc(url: string, needsBolt: boolean): string | undefined {
  const endpoint = parseEndpoint(url)
  if (endpoint === undefined || url.includes(`[${endpoint.host}]:`)) return undefined
  if (needsBolt && !boltSchemes.has(endpoint.scheme)) return undefined
  // SOFARPC takes the first `://` for the end of the scheme, also in the query.
  return endpoint.scheme === '' ? url.replaceAll('://', '%3A//') : url
}
