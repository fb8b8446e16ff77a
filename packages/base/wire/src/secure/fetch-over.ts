/**
 * A `fetch` over an HTTPS agent, because Node's own `fetch` accepts neither certificate authorities
 * nor a client certificate.
 */
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { Agent, request } from 'node:https'
import { Readable } from 'node:stream'
import type { TLSSocket } from 'node:tls'
import { messageOf } from '@settee/kit/internal'
import { wireError } from '../errors.ts'
import { callOutsideTransaction } from '@settee/kit/internal'
import type { Admission, AdmissionRequest } from '../admission.ts'
import { readBody } from '../read-body.ts'

/**
 * The time in ms after which an unused connection is closed. Node's own agent uses the same value.
 */
const idleTimeoutMs = 5000
/** Callers read a buffered response as one string, and this is about the longest that V8 allows. */
const maxResponseBytes = 512 * 2 ** 20

export function createAgent(admission: Admission): Agent {
  const agent = new Agent({ keepAlive: true, timeout: idleTimeoutMs })
  agent.createConnection = ({ host, port }) =>
    admission.connect({ host: host!, port: Number(port) })
  return agent
}

/**
 * Buffers the whole response unless it is a file, and follows no redirect. If the request cannot
 * have been sent, the `cause` of the error is SETTEE_WIRE_CONNECT_FAILED.
 *
 * @param maxBytes the limit of a buffered response.
 */
export async function fetchOver(
  agent: Agent,
  url: string,
  { body, ...init }: AdmissionRequest,
  maxBytes: number = maxResponseBytes,
): Promise<Response> {
  const clientRequest = callOutsideTransaction(() => request(url, { ...init, agent }))
  try {
    clientRequest.on('error', () => {}).end(body)
    const [response] = (await once(clientRequest, 'response')) as [IncomingMessage]
    const isFile = response.headers['content-type'] === 'application/octet-stream'
    const createTooLongError = (): Error => new Error(`the response exceeds ${maxBytes} bytes`)
    const bytes = isFile
      ? (Readable.toWeb(response) as ReadableStream)
      : ((await readBody(response, maxBytes, createTooLongError)) as Buffer<ArrayBuffer>)
    return new Response('length' in bytes && bytes.length === 0 ? null : bytes, {
      status: response.statusCode!,
      headers: response.headers as Record<string, string>,
    })
  } catch (error) {
    init.signal?.throwIfAborted()
    throw createFetchError(error, (clientRequest.socket as TLSSocket | null)?.authorized !== false)
  }
}

function createFetchError(cause: unknown, mayBeSent: boolean): TypeError {
  const connectError = wireError('SETTEE_WIRE_CONNECT_FAILED', messageOf(cause), { cause })
  return new TypeError('fetch failed', { cause: mayBeSent ? cause : connectError })
}
