/**
 * Creates certificates (RFC 5280, DER), because Node can read certificates but cannot create them.
 * For tests, and for clients that do not verify the server.
 */
import { createPublicKey, generateKeyPairSync, hash, randomBytes, sign } from 'node:crypto'
import { X509Certificate, type KeyObject } from 'node:crypto'
import { isIPv4 } from 'node:net'

/** A certificate and its key, as PEM. */
export interface Certificate {
  readonly name: string
  readonly cert: string
  readonly key: string
}

/** The options of {@link createCertificate}. */
export interface CertificateOptions {
  /** Default: self-signed, which allows encryption but proves no identity. */
  readonly issuer?: Certificate
  /** Whether it may issue other certificates. Default false. */
  readonly isAuthority?: boolean
  /** Host names, IPv4 addresses and URIs. Default: the certificate's name; none for an authority. */
  readonly hosts?: readonly string[]
  /** In ms since 1970. Default: never. */
  readonly expiresAt?: number
  /** In ms since 1970. Default 0. */
  readonly validFrom?: number
  /** The only role for which it is valid. Default: both. */
  readonly role?: 'server' | 'client'
}

const tags = {
  boolean: 1,
  integer: 2,
  bits: 3,
  bytes: 4,
  id: 6,
  text: 12,
  utcTime: 23,
  time: 24,
  sequence: 48,
  set: 49,
  keyId: 128,
  dnsName: 130,
  uri: 134,
  ip: 135,
  version: 160,
  extensions: 163,
}
const ids = {
  ecdsaWithSha256: '2a8648ce3d040302',
  name: '550403',
  subjectKeyId: '551d0e',
  authorityKeyId: '551d23',
  subjectAltName: '551d11',
  basicConstraints: '551d13',
  extendedKeyUsage: '551d25',
  server: '2b06010505070301',
  client: '2b06010505070302',
}
const noExpiry = Date.UTC(9999, 11, 31, 23, 59, 59)

/** Creates a P-256 key and its certificate. */
export function createCertificate(name: string, options: CertificateOptions = {}): Certificate {
  const { issuer, isAuthority = false, validFrom = 0, expiresAt = noExpiry, role } = options
  const { hosts = isAuthority ? [] : [name] } = options
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const names = hosts.map((host) =>
    isIPv4(host)
      ? der('ip', Buffer.from(host.split('.').map(Number)))
      : der(host.includes('://') ? 'uri' : 'dnsName', host),
  )
  const extensions: Buffer[] = []
  const extend = (id: keyof typeof ids, value: Buffer) =>
    extensions.push(entry(id, der('bytes', value)))
  if (isAuthority) extend('basicConstraints', der('sequence', der('boolean', Buffer.of(255))))
  if (!isAuthority || names.length > 0) extend('subjectAltName', der('sequence', ...names))
  if (role !== undefined) extend('extendedKeyUsage', entry(role))
  // Without these, OpenSSL cannot tell two authorities of the same name apart.
  if (isAuthority) extend('subjectKeyId', der('bytes', keyIdOf(publicKey)))
  if (issuer !== undefined)
    extend('authorityKeyId', der('sequence', der('keyId', keyIdOf(createPublicKey(issuer.key)))))
  const algorithm = entry('ecdsaWithSha256')
  const signedPart = der(
    'sequence',
    der('version', der('integer', Buffer.of(2))),
    der('integer', Buffer.of(1), randomBytes(15)),
    algorithm,
    subjectOf(issuer?.name ?? name),
    der(
      'sequence',
      der('utcTime', formatTime(validFrom).slice(2)),
      der('time', formatTime(expiresAt)),
    ),
    subjectOf(name),
    publicKey.export({ type: 'spki', format: 'der' }),
    der('extensions', der('sequence', ...extensions)),
  )
  const signature = der('bits', Buffer.of(0), sign('sha256', signedPart, issuer?.key ?? privateKey))
  return {
    name,
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
    cert: new X509Certificate(der('sequence', signedPart, algorithm, signature)).toString(),
  }
}

function keyIdOf(publicKey: KeyObject): Buffer {
  return hash('sha256', publicKey.export({ type: 'spki', format: 'der' }), 'buffer').subarray(0, 20)
}

function formatTime(ms: number): string {
  return new Date(ms).toISOString().replaceAll(/[-:T]|[.][0-9]+/g, '')
}

function subjectOf(name: string): Buffer {
  return der('sequence', der('set', entry('name', der('text', name))))
}

function entry(id: keyof typeof ids, ...values: readonly Buffer[]): Buffer {
  return der('sequence', der('id', Buffer.from(ids[id], 'hex')), ...values)
}

function der(tag: keyof typeof tags, ...parts: readonly (Buffer | string)[]): Buffer {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)))
  const { length } = content
  const digits = length < 256 ? [length] : [length >> 8, length & 255]
  const size = length < 128 ? digits : [128 + digits.length, ...digits]
  return Buffer.concat([Buffer.of(tags[tag], ...size), content])
}
