/** How the commands and the console name and list the parts of a gateway's report. */
import type { GatewayReport, GatewayRow, LinkStatus } from '../api.ts'

export function nameOf({ name, namespace }: Pick<GatewayRow, 'name' | 'namespace'>): string {
  return namespace === 'default' ? name : `${name} (${namespace})`
}

/** Adds the id where it differs from the name, as in `fund (id bank)`. Groups of topics have the id. */
export function labelSite(sites: GatewayReport['sites'], site: string): string {
  const id = sites.find(({ name }) => name === site)?.id ?? site
  return id === site ? site : `${site} (id ${id})`
}

/** Such as `com.bank.Account.charge`. An event of a link has only a method, such as `open`. */
export function subjectOf({ resource, method }: { resource: string; method: string }): string {
  return [resource, method].filter(Boolean).join('.')
}

/** Adds a row for each site that should dial this gateway but has no link. Failed links come first. */
export function listLinks({ links, sites }: Pick<GatewayReport, 'links' | 'sites'>): LinkStatus[] {
  const down = { address: '', direction: 'in', state: 'down', certificate: null } as const
  const absent = sites
    .filter(({ name, linkCount }) => linkCount === 0 && !links.some(({ site }) => site === name))
    .map(({ name, since, lastError }) => ({ site: name, since, lastError, ...down }))
  return [...absent.map((one) => ({ ...one, dataConnectionCount: 0 })), ...links].toSorted(
    (a, b) => Number(a.state === 'up') - Number(b.state === 'up'),
  )
}
