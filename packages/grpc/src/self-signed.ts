/** A certificate for clients that insist on TLS and check nothing: RFC 5280 in DER, which Node only reads. */
import { generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto'

const tags = { integer: 2, bits: 3, id: 6, text: 12, utcTime: 23, time: 24, sequence: 48, set: 49 }
const ecdsaWithSha256 = '2a8648ce3d040302'
const nameAttribute = '550403'

/** A new key and its certificate as PEM, valid at any time. It hides the traffic, and proves nothing. */
export function createSelfSigned(name: string): { key: string; cert: string } {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const algorithm = der('sequence', der('id', Buffer.from(ecdsaWithSha256, 'hex')))
  const attribute = der('sequence', der('id', Buffer.from(nameAttribute, 'hex')), der('text', name))
  const subject = der('sequence', der('set', attribute))
  const signed = der(
    'sequence',
    der('integer', Buffer.of(1), randomBytes(15)),
    algorithm,
    subject,
    der('sequence', der('utcTime', '700101000000Z'), der('time', '99991231235959Z')),
    subject,
    publicKey.export({ type: 'spki', format: 'der' }),
  )
  const signature = der('bits', Buffer.of(0), sign('sha256', signed, privateKey))
  return {
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
    cert: new X509Certificate(der('sequence', signed, algorithm, signature)).toString(),
  }
}

function der(tag: keyof typeof tags, ...parts: readonly (Buffer | string)[]): Buffer {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)))
  const { length } = content
  const digits = length < 256 ? [length] : [length >> 8, length & 255]
  const size = length < 128 ? digits : [128 + digits.length, ...digits]
  return Buffer.concat([Buffer.of(tags[tag], ...size), content])
}
