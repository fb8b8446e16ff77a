/**
 * The certificate, key and trusted authorities of a process, from PEM files. The files are polled,
 * not watched, because Kubernetes swaps a symbolic link above them, which a watcher does not
 * notice.
 */
import { hash, type X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { createSecureContext, type SecureContext } from 'node:tls'
import { causesOf, longestTimerMs, messageOf, systemClock } from '@settee/kit/internal'
import { createTrustOptions, decodePem, isIssuedBy } from '@settee/kit/internal/pem'
import { parseCertificates, parsePrivateKey, type TrustOptions } from '@settee/kit/internal/pem'
import { badOption } from '../errors.ts'
import { tryTlsFiles, type TlsRole } from './tls-trial.ts'

/** File paths; an empty path means not given. */
export interface CredentialFiles {
  /** The process's own certificate, followed by those of intermediate authorities. */
  readonly cert: string
  readonly key: string
  /**
   * The trusted certificate authorities. If empty, servers are verified with Node's default list.
   */
  readonly ca: string
}

const fileKinds = ['cert', 'key', 'ca'] as const
/**
 * Renewal is overdue in the last fifth of a certificate's validity period, but never earlier than
 * this many ms before the expiry.
 */
const maxNoticeMs = 14 * 86_400_000

/** The content of the TLS files at one moment. */
export class Credentials {
  readonly context: SecureContext
  /** The process's own certificate; undefined for a client that has none. */
  readonly own: X509Certificate | undefined
  /** The earliest expiry in the chain, in ms since 1970; Infinity without files. */
  readonly expiresAt: number
  /** When renewal becomes overdue and an operator should be notified, in ms since 1970. */
  readonly overdueAt: number
  /** The fingerprint of the authority that issued {@link own}; empty if there is none. */
  readonly issuer: string
  /** Fingerprints of the authorities between {@link own} and {@link issuer}. */
  readonly intermediates: readonly string[]
  /** Fingerprints of all authorities. */
  readonly trusted: readonly string[]
  readonly trust: TrustOptions
  readonly #files: CredentialFiles
  readonly #pem: Partial<CredentialFiles>

  /**
   * @throws SETTEE_WIRE_BAD_OPTION if the files are missing, truncated or expired, or do not match.
   */
  static async read(files: CredentialFiles, previous?: Credentials): Promise<Credentials> {
    const configuredKinds = fileKinds.filter((name) => files[name] !== '')
    if (files.cert + files.key !== '' && configuredKinds.length < fileKinds.length) {
      throw badOption('--tls.cert, --tls.key and --tls.ca are needed together')
    }
    try {
      const pem: Record<string, string> = {}
      for (const name of configuredKinds)
        pem[name] = decodePem(await readFile(files[name]), files[name])
      const isSame =
        previous !== undefined && configuredKinds.every((name) => pem[name] === previous.#pem[name])
      return isSame ? previous : new Credentials(files, pem)
    } catch (error) {
      throw unusableFiles(files, error)
    }
  }

  private constructor(files: CredentialFiles, pem: Partial<CredentialFiles>) {
    const chain = parseCertificates(pem.cert)
    this.own = chain[0]
    if (this.own?.checkPrivateKey(parsePrivateKey(pem.key!)) === false) {
      throw new Error('the key does not match the certificate')
    }
    const authorities = parseCertificates(pem.ca)
    // The chain may go on above a trusted intermediate authority.
    const issuedIndex = chain.findLastIndex((one) => authorities.some((ca) => isIssuedBy(one, ca)))
    if (this.own !== undefined && issuedIndex === -1) {
      throw new Error('none of the authorities has issued the certificate')
    }
    // A bundle may contain a former authority as well as the one that signed the certificate.
    const issuers = authorities
      .filter((one) => this.own === undefined || isIssuedBy(chain[issuedIndex]!, one))
      .toSorted((certificate, other) => Number(other.validToDate) - Number(certificate.validToDate))
    const validityPeriods = [...chain, ...issuers.slice(0, 1)].map(readValidityPeriod)
    this.expiresAt = Math.min(...validityPeriods.map(({ to }) => to))
    this.overdueAt = Math.min(
      ...validityPeriods.map(({ from, to }) => to - Math.min((to - from) / 5, maxNoticeMs)),
    )
    this.issuer = this.own === undefined ? '' : fingerprintOf(issuers[0]!)
    this.intermediates = chain.slice(1, issuedIndex + 1).map(fingerprintOf)
    this.trusted = authorities.map(fingerprintOf)
    this.trust = createTrustOptions(pem.ca)
    this.context = createSecureContext({ ...pem, ...this.trust })
    this.#files = files
    this.#pem = pem
  }

  /** Whether {@link own} is valid for this host name or IP address. */
  hasName(name: string): boolean {
    return (isIP(name) === 0 ? this.own?.checkHost(name) : this.own?.checkIP(name)) !== undefined
  }

  /** Returns the content of the files, including the private key. */
  reveal(): Partial<CredentialFiles> {
    return this.#pem
  }

  /**
   * Reads the files again; returns this object if they are unchanged. Throws as {@link read} does.
   */
  reread(): Promise<Credentials> {
    return Credentials.read(this.#files, this)
  }

  /**
   * Tries these files in a handshake for each role, and returns the problems that `current` has too.
   * @throws SETTEE_WIRE_BAD_OPTION if they fail in a role in which `current` works.
   */
  async tryAgainst(current: Credentials | undefined, roles: Iterable<TlsRole>): Promise<string[]> {
    try {
      return await tryTlsFiles(this.#pem, current?.reveal(), roles)
    } catch (error) {
      throw unusableFiles(this.#files, error)
    }
  }
}

function unusableFiles(files: CredentialFiles, cause: unknown): Error {
  const flags = fileKinds
    .filter((name) => files[name] !== '')
    .map((name) => `--tls.${name} ${files[name]}`)
  return badOption(`the TLS files cannot be used (${flags.join(', ')}): ${messageOf(cause)}`)
}

/** Hashes the public key, which stays the same when an authority renews only its certificate. */
function fingerprintOf({ publicKey }: X509Certificate): string {
  return hash('sha256', publicKey.export({ type: 'spki', format: 'der' })).slice(0, 16)
}

class InvalidNowError extends Error {
  readonly validFromMs: number

  constructor({ subject, validFrom, validTo, validFromDate }: X509Certificate) {
    super(`${subject} is valid from ${validFrom} to ${validTo}, and not now`)
    this.validFromMs = Number(validFromDate)
  }
}

/** Throws if the certificate has expired or is not yet valid. */
export function readValidityPeriod(certificate: X509Certificate): { from: number; to: number } {
  // The system clock, because OpenSSL uses it too.
  const [from, now, to] = [
    Number(certificate.validFromDate),
    systemClock.now(),
    Number(certificate.validToDate),
  ]
  if (from <= now && now <= to) return { from, to }
  throw new InvalidNowError(certificate)
}

/**
 * If a certificate that is not yet valid caused `error`, returns the time in ms until it is. A clock
 * that is a little behind the authority's would otherwise make a process miss a renewal.
 */
export function findValidityDelayMs(error: unknown): number | undefined {
  const cause = causesOf(error).find((one) => one instanceof InvalidNowError)
  if (cause === undefined) return undefined
  const delayMs = cause.validFromMs + 1000 - systemClock.now()
  return delayMs > 0 ? Math.min(delayMs, longestTimerMs) : undefined
}
