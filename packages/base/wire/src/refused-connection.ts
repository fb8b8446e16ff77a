/**
 * Says which side has refused a connection that this process has opened, and why. A server refuses
 * by closing, so its reason is inferred from what this process has presented.
 */
import type { X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import { systemClock } from '@settee/kit/internal'
import { adviseOnTls } from './tls-advice.ts'

/** The sockets that this process has opened, each with the certificate that it presents. */
export const dialedSockets: WeakMap<Socket, X509Certificate | undefined> = new WeakMap()

const closeCodes = /^(ECONNRESET|EPIPE)$|_ALERT_/
const clientAuthUsage = '1.3.6.1.5.5.7.3.2'

/**
 * @param error undefined if the server has closed the connection in order.
 * @returns undefined unless the failure looks like a refusal.
 */
export function explainRefusal(socket: Socket, error?: Error | null): string | undefined {
  if (!dialedSockets.has(socket)) return undefined
  const advice = error ? adviseOnTls(error.message) : undefined
  const isClosedByServer = !error || ('code' in error && closeCodes.test(String(error.code)))
  if (advice !== undefined || !isClosedByServer || socket.bytesRead > 0) return advice
  if (!('encrypted' in socket)) {
    return socket.bytesWritten === 0
      ? undefined
      : 'the server has not answered at all: unless it has stopped, it refuses plain text; if it uses TLS, set --tls.ca, --tls.cert and --tls.key in this process'
  }
  if (!('authorized' in socket && socket.authorized))
    return 'the server has refused the TLS handshake: it does not use TLS, or this process has reached one of its --admission limits'
  return `unless it has stopped, the server refuses ${describeOwn(dialedSockets.get(socket))}`
}

/** Adds the result of {@link explainRefusal} to a message. */
export function withRefusal(message: string, socket: Socket, error?: Error | null): string {
  const refusal = explainRefusal(socket, error)
  return refusal === undefined ? message : `${message}; ${refusal}`
}

function describeOwn(own: X509Certificate | undefined): string {
  if (own === undefined)
    return 'this process, which has no client certificate; set --tls.cert and --tls.key, or SETTEE_TLS_CERT and SETTEE_TLS_KEY'
  const subject = 'the certificate of this process'
  if (Number(own.validToDate) < systemClock.now())
    return `${subject}, which expired on ${own.validTo}; renew it`
  if (own.keyUsage?.includes(clientAuthUsage) === false)
    return `${subject}, which is not for clients; issue it with the usage clientAuth`
  return `${subject}: the server's --tls.ca lacks its issuer ${JSON.stringify(own.issuer)}, or it is revoked; the server's log has the reason`
}
