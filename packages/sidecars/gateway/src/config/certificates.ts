/** Reads and checks the certificates that a gateway's file names. */
import type { X509Certificate } from 'node:crypto'
import { messageOf } from '@settee/kit/internal'
import { parsePrivateKey } from '@settee/kit/internal/pem'
import type { Field, Files } from '@settee/mesh/internal/config-reader'
import { parseCertificates, readValidityPeriod, tryTlsFiles } from '@settee/wire/internal/secure'
import { gatewayError } from '../errors.ts'
import { createContext, keyFingerprintOf } from '../link/trust.ts'
import type { GatewayConfig } from './model.ts'

export function readTls(field: Field, files: Files): GatewayConfig['tls'] {
  const fields = field.keys(['cert', 'key'])
  const { text: cert, certificates } = readCertificates(fields.cert, files)
  const key = files.pem(fields.key)
  attempt(fields.cert, () => certificates.map(readValidityPeriod))
  if (!attempt(fields.key, () => certificates[0]!.checkPrivateKey(parsePrivateKey(key))))
    fields.key.refuse('is not the key of the first certificate in tls.cert; replace both together')
  attempt(field, () => createContext({ cert, key }, cert))
  return { cert, key }
}

/**
 * Tries a new certificate as a server if the gateway listens, and as a client if it dials.
 * @returns the problems that the certificate in force has too.
 * @throws SETTEE_GATEWAY_BAD_CONFIG if it fails where that one works.
 */
export async function tryCertificate(
  { tls, listen, sites }: GatewayConfig,
  current: GatewayConfig | undefined,
): Promise<string[]> {
  const isUsedAs = {
    server: listen !== undefined,
    client: sites.some(({ dial }) => dial.length > 0),
  }
  const roles = (['server', 'client'] as const).filter((role) => isUsedAs[role])
  try {
    return await tryTlsFiles(tls, current?.tls, roles)
  } catch (error) {
    throw gatewayError('SETTEE_GATEWAY_BAD_CONFIG', `tls.cert is unusable: ${messageOf(error)}`)
  }
}

export function readCertificates(
  field: Field,
  files: Files,
): { text: string; certificates: readonly X509Certificate[] } {
  const text = files.pem(field)
  return { text, certificates: attempt(field, () => parseCertificates(text)) }
}

/** Reads a fingerprint, or a certificate file, which revokes every certificate for its key. */
export function readRevoked(field: Field, files: Files): string {
  const written = field.nonEmptyText()
  // OpenSSL prints `sha256 Fingerprint=AB:CD:…`.
  const digits = written.replace(/^sha-?256( fingerprint)?[=:]/i, '').replaceAll(':', '')
  if (!/^[\da-f]+$/i.test(digits))
    return keyFingerprintOf(readCertificates(field, files).certificates[0]!)
  if (digits.length === 64) return digits.toLowerCase()
  return field.refuse('must be a SHA-256 fingerprint of 64 digits, or the path of a certificate')
}

function attempt<Result>(field: Field, read: () => Result): Result {
  try {
    return read()
  } catch (cause) {
    const message = field.describe(`is unusable: ${messageOf(cause)}`)
    throw gatewayError('SETTEE_GATEWAY_BAD_CONFIG', message, { cause })
  }
}
