/** The incidents about the identities of sites. */
import type { Incident } from '@settee/boot/internal'
import type { SiteConfig } from '../config/model.ts'
import type { KnownSite } from './protocol.ts'

export interface SiteFindings {
  readonly sites: readonly { readonly site: SiteConfig; readonly known: KnownSite | undefined }[]
  readonly unknownNames: readonly string[]
  /** Set while the control plane does not answer. */
  readonly failure: { readonly reason: string; readonly since: number } | undefined
}

type Found = Omit<Incident, 'module' | 'id' | 'page'> & { readonly subject: string }

const failureGraceMs = 10_000
const lostTryShownMs = 7 * 24 * 3_600_000

export function listSiteIncidents(findings: SiteFindings, now: number): Omit<Incident, 'module'>[] {
  return Array.from(findProblems(findings, now), ({ subject, ...found }) => ({
    ...found,
    id: `gateway:${found.kind}:${subject}`,
    page: '/gateways',
  }))
}

function* findProblems(
  { sites, unknownNames, failure }: SiteFindings,
  now: number,
): Iterable<Found> {
  if (failure !== undefined && now - failure.since >= failureGraceMs) {
    const { reason, since } = failure
    const message = `the gateway cannot identify sites, so topics and TCC actions of new or renamed sites wait: ${reason}`
    yield { kind: 'gatewaySitesUnreadable', subject: '', message, values: { reason }, since }
  }
  for (const site of unknownNames) {
    const message = `TCC actions at the site "${site}" are pending, but no gateway knows that site; if it has a new name, add "id: ${site}" to its entry in sites`
    yield { kind: 'gatewaySiteUnknown', subject: site, message, values: { site }, since: now }
  }
  for (const { site: config, known } of sites) {
    if (known === undefined) continue
    const [site, { id, lostTry }, other] = [config.name, known.record, known.lookalike]
    if (other !== undefined && config.id === undefined) {
      const message = `site "${site}" has other certificates than the former site "${other}", so it does not get that site's pending work; set sites.${site}.id to "${other}" if they are the same site, and otherwise to "${id}"`
      const values = { site, id, other }
      yield { kind: 'gatewaySiteAmbiguous', subject: site, message, values, since: now }
    }
    if (lostTry !== undefined && now - lostTry.foundAt < lostTryShownMs) {
      const until = new Date(lostTry.at).toISOString()
      const message = `this site's coordinator was restored or recreated, and has lost TCC actions at the site "${site}" that were tried until ${until}; those that had not ended stay reserved there, so ask that site for its pending actions and settle them`
      const values = { site, until }
      yield { kind: 'gatewayActionsLost', subject: site, message, values, since: lostTry.foundAt }
    }
  }
}
