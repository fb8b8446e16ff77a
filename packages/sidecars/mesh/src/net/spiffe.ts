/** Keeps an authority of one SPIFFE trust domain from vouching for the IDs of another. */
import { X509Certificate } from 'node:crypto'
import type { DetailedPeerCertificate } from 'node:tls'
import { isIssuedBy } from '@settee/kit/internal/pem'
import { spiffeIdOf } from '@settee/wire/internal'

const maxChainLength = 10

/** An authority belongs to a trust domain if its own certificate has a SPIFFE ID, as SPIRE's do. */
export class TrustDomains {
  /** Whether any authority belongs to a trust domain. If none does, each may issue every ID. */
  readonly isRestricted: boolean
  readonly #authorities: readonly X509Certificate[]

  constructor(authorities: readonly X509Certificate[]) {
    this.#authorities = authorities
    this.isRestricted = authorities.some((one) => domainOf(one.subjectAltName) !== undefined)
  }

  /**
   * Returns why the SPIFFE ID of a verified certificate does not count. The signatures are checked
   * again, because the chain that Node reports need not be the one that OpenSSL has verified.
   */
  findProblem(peer: DetailedPeerCertificate): string | undefined {
    // Without a SPIFFE ID the common name is the caller's name, and may be spelt like one.
    const domain = domainOf(peer.subjectaltname) ?? domainIn(String(peer.subject?.CN))
    if (domain === undefined || !this.isRestricted) return undefined
    const hasVouched = (certificate: X509Certificate, issuer: X509Certificate): boolean =>
      (domainOf(issuer.subjectAltName) ?? domain) === domain && isIssuedBy(certificate, issuer)
    let link = peer
    for (let length = 0; length < maxChainLength; length++) {
      const certificate = new X509Certificate(link.raw)
      if (this.#authorities.some((one) => hasVouched(certificate, one))) return undefined
      link = link.issuerCertificate
      const issuer = link?.raw && new X509Certificate(link.raw)
      if (!issuer?.ca || !hasVouched(certificate, issuer)) break
    }
    return `is not from an authority of the trust domain ${JSON.stringify(domain.slice(0, 100))}`
  }
}

function domainOf(altNames: string | undefined): string | undefined {
  return domainIn(spiffeIdOf(altNames) ?? '')
}

function domainIn(name: string): string | undefined {
  return /^spiffe:\/\/([^/]*)/i.exec(name)?.[1]!.toLowerCase()
}
