/**
 * The ACL signature of a request: Base64 of the HMAC-SHA1 of the values of all other fields, sorted
 * by name, and the body. It covers neither the request code nor a time, so only TLS prevents replay.
 */
import { createHmac, timingSafeEqual } from 'node:crypto'
import type { Secret } from '@settee/kit/internal'
import type { Fields } from './frame.ts'

const uniqueKeyFlag = '_UNIQUE_KEY_QUERY'

export function signatureOf(secret: Secret, fields: Fields, body: Uint8Array): string {
  let values = ''
  for (const name of Object.keys(fields).toSorted()) {
    if (name !== 'Signature') values += fields[name] ?? ''
  }
  return createHmac('sha1', secret.reveal()).update(values).update(body).digest('base64')
}

export function isSigned(secret: Secret, fields: Fields, body: Uint8Array): boolean {
  const actual = Buffer.from(fields.Signature ?? '')
  const expected = Buffer.from(signatureOf(secret, fields, body))
  if (actual.length === expected.length && timingSafeEqual(actual, expected)) return true
  // Java up to 4.9.3 does not sign the flag of a query by id.
  if (fields[uniqueKeyFlag] !== undefined)
    return isSigned(secret, { ...fields, [uniqueKeyFlag]: undefined }, body)
  // The Go client sends its security token without signing it.
  if (fields.SecurityToken === undefined) return false
  return isSigned(secret, { ...fields, SecurityToken: undefined }, body)
}
