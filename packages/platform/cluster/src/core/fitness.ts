/** Checks whether the clients of the cluster could continue with this node as their leader. */
import { clusterCatalog } from '../message-catalog.ts'

/** What a node reports about itself. Tokens and certificate authorities appear as fingerprints. */
export interface Checks {
  /** Free space on the disk of `--data`; null if unknown. */
  readonly freeBytes: number | null
  /** The tokens that the node accepts. A node without a token reports `noToken`. */
  readonly tokens: readonly string[]
  /** The tokens that its clients have sent in the last few seconds. */
  readonly tokensInUse: readonly string[]
  /** The node's certificate; null without TLS. */
  readonly certificate: {
    /** In ms since the Unix epoch. */
    readonly expiresAt: number
    readonly issuer: string
    /** The authorities between the certificate and `issuer`. */
    readonly intermediates?: readonly string[]
    /** The authorities of `--tls.ca`. */
    readonly trusted: readonly string[]
  } | null
  /**
   * Whether the node lacks data that it would have to fetch before it could serve as the leader.
   */
  readonly isBehind: boolean
}

export const noToken = 'none'

/**
 * Returns the reason why this node would refuse clients that other nodes serve, or why those
 * clients would refuse this node.
 *
 * @param leaderChecks undefined if this node leads, or if the leader runs a release that reports no
 *   checks.
 */
export function findMismatch(
  ownChecks: Checks,
  leaderChecks: Checks | undefined,
  peerChecks: readonly Checks[],
): string | undefined {
  const accepts = (token: string): boolean => ownChecks.tokens.includes(token)
  // If clients use only this node's token, the leader is the node with the wrong token.
  const isOnlyOwnTokenUsed =
    ownChecks.tokensInUse.length > 0 && leaderChecks?.tokensInUse.length === 0
  if (leaderChecks !== undefined && !leaderChecks.tokens.some(accepts) && !isOnlyOwnTokenUsed) {
    return clusterCatalog.format('cluster.otherToken')
  }
  const refusedToken = peerChecks
    .flatMap(({ tokensInUse }) => tokensInUse)
    .find((one) => !accepts(one))
  if (refusedToken !== undefined && !accepts(noToken)) {
    return clusterCatalog.format('cluster.tokenStillUsed', { token: refusedToken })
  }
  const [ownCertificate, leaderCertificate] = [ownChecks.certificate, leaderChecks?.certificate]
  if (!ownCertificate || !leaderCertificate) return undefined
  if (!trusts(leaderCertificate, ownCertificate)) {
    return clusterCatalog.format('cluster.untrustedByLeader')
  }
  if (!trusts(ownCertificate, leaderCertificate)) {
    return clusterCatalog.format('cluster.leaderUntrusted')
  }
  return undefined
}

type Certificate = NonNullable<Checks['certificate']>

/** One node may trust a root, and the other only an intermediate authority below it. */
function trusts(verifier: Certificate, { issuer, intermediates = [] }: Certificate): boolean {
  const trusted = [...verifier.trusted, ...(verifier.intermediates ?? [])]
  return [issuer, ...intermediates].some((one) => trusted.includes(one))
}
