/**
 * The one reader of certificates and keys. OpenSSL silently skips a block that does not start its
 * own line, so every block is written again in the standard form.
 */
import { createPrivateKey, X509Certificate, type KeyObject } from 'node:crypto'
import { systemClock } from '../time/clock.ts'
import { badFile, decodeText, readBytesFile } from './text.ts'

const blockPattern = /-----BEGIN ([A-Z\d #]{1,60})-----((?:(?!-----)[^])*)-----END \1-----/g
/** The headers of a key that OpenSSL has encrypted in its traditional format. */
const headerPattern = /(?:Proc-Type|DEK-Info): *[\w,-]+/g
const certificateLabel = /^(?:TRUSTED |X509 )?CERTIFICATE$/
const derSequence = 0x30
/** The object identifiers of serverAuth and clientAuth, with their DER. */
const tlsPurposes = {
  '1.3.6.1.5.5.7.3.1': '06082b06010505070301',
  '1.3.6.1.5.5.7.3.2': '06082b06010505070302',
}

/**
 * Reads a PEM or DER file, and returns its blocks as standard PEM.
 * @throws SETTEE_CONFIG_BAD_FILE.
 */
export function readPemFile(path: string): string {
  return decodePem(readBytesFile(path), path)
}

/** Like {@link readPemFile}, for content that has been read. No error quotes the content. */
export function decodePem(content: string | Buffer, origin: string): string {
  if (typeof content === 'string') return normalizePem(content, origin)
  // The text between the blocks has no meaning, so it may have any encoding.
  if (content.includes('-----BEGIN ') && !content.includes(0))
    return normalizePem(content.toString('latin1'), origin)
  const values = splitDer(content)
  if (values === undefined) return normalizePem(decodeText(content, origin), origin)
  return values.map((der) => convertDer(der, origin)).join('')
}

function normalizePem(written: string, origin: string): string {
  // A secret store may have replaced the line ends with `\n` or with spaces.
  const text = written.replaceAll(/^[ \t]*#.*/gm, '').replaceAll(/\\[rn]/g, '\n')
  const blocks = [...text.matchAll(blockPattern)]
  const markerCount = text.match(/-----(?:BEGIN|END)/g)?.length
  if (markerCount === undefined)
    throw badFile(origin, 'this is not PEM: it has no line that starts with -----BEGIN')
  if (markerCount !== 2 * blocks.length)
    throw badFile(origin, 'this is not a complete PEM file: a BEGIN or END line is missing')
  if (blocks.some(([, label]) => label === 'PKCS7'))
    throw badFile(origin, 'this is PKCS #7; convert it with openssl pkcs7 -print_certs')
  return blocks.map(([, label, body]) => formatBlock(label!, body!, origin)).join('')
}

function formatBlock(label: string, body: string, origin: string): string {
  const headers = body.match(headerPattern)
  const base64 = body.replaceAll(headerPattern, '').replaceAll(/\s/g, '')
  if (!/^[A-Za-z\d+/]+={0,2}$/.test(base64))
    throw badFile(origin, `a PEM block "${label}" is damaged: its content is not Base64`)
  const lines = [...(headers === null ? [] : [...headers, '']), ...base64.match(/.{1,64}/g)!]
  return `-----BEGIN ${label}-----\n${lines.join('\n')}\n-----END ${label}-----\n`
}

/** Returns undefined unless the bytes consist of DER sequences. */
function splitDer(bytes: Buffer): Buffer[] | undefined {
  const values: Buffer[] = []
  for (let start = 0; start < bytes.length;) {
    const first = bytes[start + 1] ?? 0
    const lengthBytes = Math.max(0, first - 128)
    const contentStart = start + 2 + lengthBytes
    if (bytes[start] !== derSequence || lengthBytes > 3 || contentStart > bytes.length)
      return undefined
    const end =
      contentStart + (lengthBytes === 0 ? first : bytes.readUIntBE(start + 2, lengthBytes))
    values.push(bytes.subarray(start, end))
    start = end
  }
  return values.length === 0 ? undefined : values
}

function convertDer(der: Buffer, origin: string): string {
  const readers = [
    () => new X509Certificate(der).toString(),
    ...(['pkcs8', 'pkcs1', 'sec1'] as const).map(
      (type) => () =>
        createPrivateKey({ key: der, format: 'der', type }).export({
          type: 'pkcs8',
          format: 'pem',
        }),
    ),
  ]
  for (const read of readers) {
    try {
      return read()
    } catch {
      // It may be of the next kind.
    }
  }
  throw badFile(
    origin,
    'this is binary, but neither a complete certificate nor an unencrypted key; convert it to PEM, ' +
      'such as a .p12 or .pfx file with openssl pkcs12 -noenc',
  )
}

/**
 * Throws if a certificate is unreadable or the text has none. OpenSSL would skip unreadable
 * certificates, and if no authority were left, Node would trust the public authorities.
 */
export function parseCertificates(pem: string | undefined): readonly X509Certificate[] {
  if (pem === undefined) return []
  const text = pem.includes('-----BEGIN ') ? normalizePem(pem, 'a certificate') : ''
  const blocks = [...text.matchAll(blockPattern)].filter(([, one]) => certificateLabel.test(one!))
  if (blocks.length === 0) throw new Error('a file holds no certificate')
  return blocks.map(([block]) => new X509Certificate(block))
}

/** Throws if the text has no key, or an encrypted one. */
export function parsePrivateKey(pem: string): KeyObject {
  if (/-----BEGIN ENCRYPTED |Proc-Type: *4,ENCRYPTED/.test(pem)) {
    throw new Error(
      'the key is encrypted; store it without a passphrase: openssl pkey -in KEY -out NEW_KEY',
    )
  }
  if (!pem.includes('PRIVATE KEY-----')) throw new Error('the file of the key holds no private key')
  return createPrivateKey(pem)
}

/** Options of Node's TLS functions. */
export interface TrustOptions {
  readonly ca: string | undefined
  readonly allowPartialTrustChain?: true
}

/**
 * Trusts the authorities in `ca`, also an intermediate one without its root. Other authorities
 * under that root stay untrusted. If every root is present, chains are verified up to it.
 *
 * Node's servers and mysql2 ignore `allowPartialTrustChain`, so such an authority is also marked as
 * trusted. They then do not check its validity period, which is why an expired one gets no mark.
 */
export function createTrustOptions(ca: string | undefined): TrustOptions {
  const authorities = parseCertificates(ca)
  const lacksIssuer = (one: X509Certificate): boolean =>
    one.ca && !authorities.some((issuer) => isIssuedBy(one, issuer))
  if (!authorities.some(lacksIssuer)) return { ca }
  const marked = normalizePem(ca!, 'a certificate').replace(blockPattern, (block, label) => {
    const authority = label === 'CERTIFICATE' && new X509Certificate(block)
    return (authority && lacksIssuer(authority) && formatAsTrusted(authority)) || block
  })
  return { ca: marked, allowPartialTrustChain: true }
}

/** Returns OpenSSL's `TRUSTED CERTIFICATE`, for only the purposes that the authority has. */
function formatAsTrusted({ raw, keyUsage, validToDate }: X509Certificate): string | undefined {
  const purposes = Object.entries(tlsPurposes).filter(([id]) => keyUsage?.includes(id) ?? true)
  if (purposes.length === 0 || Number(validToDate) < systemClock.now()) return undefined
  const ids = Buffer.from(purposes.map(([, der]) => der).join(''), 'hex')
  const head = Buffer.of(derSequence, ids.length + 2, derSequence, ids.length)
  return formatBlock('TRUSTED CERTIFICATE', Buffer.concat([raw, head, ids]).toString('base64'), '')
}

/** A former and a current authority may have the same name, so the signature is verified too. */
export function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey)
}
