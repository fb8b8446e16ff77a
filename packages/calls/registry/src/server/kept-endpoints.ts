/** Mass-offline protection for clients whose protocol cannot mark an endpoint as kept. */
import { parseEndpoint, weightOf } from '../protocol/endpoint.ts'
import type { ListedEndpoint } from './directory.ts'

/**
 * Such a client calls every endpoint that it gets. So it gets the kept ones, which may be down, only
 * if no other endpoint accepts calls.
 * @param endpoints all that the client could use.
 */
export function preferRegistered<Entry extends Pick<ListedEndpoint, 'url' | 'isKept'>>(
  endpoints: readonly Entry[],
): readonly Entry[] {
  if (!endpoints.some(({ isKept }) => isKept)) return endpoints
  const registered = endpoints.filter(({ isKept }) => !isKept)
  return registered.some(({ url }) => acceptsCalls(url)) ? registered : endpoints
}

function acceptsCalls(url: string): boolean {
  const endpoint = parseEndpoint(url)
  return endpoint === undefined || weightOf(endpoint) > 0
}
