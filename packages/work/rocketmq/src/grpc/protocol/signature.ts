/**
 * How a RocketMQ client proves that it knows the secret:
 *
 *     x-mq-date-time   20260101T120000Z
 *     authorization    MQv2-HMAC-SHA1 Credential=KEY, SignedHeaders=x-mq-date-time, Signature=HEX
 *
 * Only the time is signed, and the Java client sends local time, so the age of a signature cannot
 * be checked. Anyone who has read these headers can replay them. Only TLS prevents that.
 */
import { createHmac } from 'node:crypto'
import { Secret } from '@settee/kit/internal'

export interface Credentials {
  readonly accessKey: string
  readonly secret: Secret
}

/** The C++ and Go clients add a region and a service after the key. */
const authorizationPattern =
  /^MQv2-HMAC-SHA1 Credential=([^/,]*)(?:\/[^,]*)?, ?SignedHeaders=[^,]*, ?Signature=(\w+)$/

/** Formats ms since the Unix epoch for `x-mq-date-time`. */
export function formatDateTime(now: number): string {
  return new Date(now).toISOString().replaceAll(/[-:]|\.\d+/g, '')
}

/** Returns the value of `authorization`. */
export function sign({ accessKey, secret }: Credentials, dateTime: string): string {
  const signature = signatureOf(secret, dateTime)
  return `MQv2-HMAC-SHA1 Credential=${accessKey}, SignedHeaders=x-mq-date-time, Signature=${signature}`
}

export function accessKeyOf(authorization: string): string {
  return authorizationPattern.exec(authorization)?.[1] ?? ''
}

export function isSigned(
  { accessKey, secret }: Credentials,
  dateTime: string,
  authorization: string,
): boolean {
  const [, key, signature = ''] = authorizationPattern.exec(authorization) ?? []
  return (
    new Secret(signatureOf(secret, dateTime)).matches(signature.toUpperCase()) && key === accessKey
  )
}

function signatureOf(secret: Secret, dateTime: string): string {
  return createHmac('sha1', secret.reveal()).update(dateTime).digest('hex').toUpperCase()
}
