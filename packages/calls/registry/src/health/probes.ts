/** The health checks. Each opens one connection, and keeps nothing of the response but its status. */
import { once } from 'node:events'
import { get as getHttp, type IncomingMessage } from 'node:http'
import { get as getHttps } from 'node:https'
import { connect, type Socket } from 'node:net'
import { boltV1, encodeHeartbeat, frameType } from '@settee/bolt/internal'
import { GrpcClient, statusOf } from '@settee/grpc/internal'
import { messageOf } from '@settee/kit/internal'
import { encodeMessage } from '@settee/protobuf/internal'
import { ByteWriter } from '@settee/wire/internal'
import { probeTcp } from '@settee/wire/internal/tcp-probe'
import { formatEndpoint, parseEndpoint } from '../protocol/endpoint.ts'
import { CheckRefusal, grpcHealthContract, type CheckIdentity } from './check-identity.ts'
import type { StaticInstance } from './instance.ts'

export type Probed = Pick<
  StaticInstance,
  'address' | 'check' | 'checkPort' | 'checkPath' | 'timeoutMs'
> & {
  /** Opens the connection instead of the check, for example with the caller's own TLS settings. */
  readonly open?: ((signal: AbortSignal) => Promise<Socket>) | undefined
  /** Default: the check is anonymous. */
  readonly identity?: CheckIdentity | undefined
}

interface Target {
  readonly host: string
  readonly port: number
  readonly path: string
  readonly timeoutMs: number
  readonly signal: AbortSignal
  readonly open: Probed['open']
  readonly headers: Readonly<Record<string, string>>
}

/** Rejects if the instance is unhealthy. Aborting `signal` closes the connection. */
export function probe(instance: Probed, signal: AbortSignal): Promise<unknown> {
  const { address, check, checkPort, checkPath: path, timeoutMs, open, identity } = instance
  const { host, port } = parseEndpoint(address)!
  const target = { host, port: checkPort || port, path, timeoutMs, signal, open }
  const send = async (headers: Target['headers']) => {
    await probes[check]({ ...target, headers })
  }
  const hasHeaders = check === 'http' || check === 'https' || check === 'grpc'
  return identity && hasHeaders ? identity.run(check === 'grpc', send) : send({})
}

const probes: Record<StaticInstance['check'], (target: Target) => Promise<unknown>> = {
  none: async () => {},
  tcp: ({ host, port, signal, open }) => open?.(signal) ?? probeTcp({ host, port }, signal),
  http: (target) => probeHttp(getHttp, target),
  https: (target) => probeHttp(getHttps, target).catch(explainTlsFailure),
  grpc: probeGrpc,
  bolt: probeBolt,
}

async function openSocket({ host, port, signal, open }: Target): Promise<Socket> {
  if (open !== undefined) return open(signal)
  const socket = connect({ host, port, signal }).on('error', () => {})
  await once(socket, 'connect')
  return socket
}

async function probeHttp(get: typeof getHttp, target: Target): Promise<void> {
  const { host, port, path, signal } = target
  const socket = await target.open?.(signal)
  const request = get({
    host,
    port,
    path: path.startsWith('/') ? path : `/${path}`,
    headers: { ...target.headers, 'user-agent': 'settee-health-check' },
    ...(socket === undefined ? { agent: false } : { createConnection: () => socket.resume() }),
    signal,
  }).on('error', () => {})
  const [{ statusCode = 0 }] = (await once(request, 'response', { signal })) as [IncomingMessage]
  const problem = `the HTTP status is ${statusCode}`
  if (statusCode === 401 || statusCode === 403) throw new CheckRefusal(problem)
  if (statusCode < 200 || statusCode > 299) throw new Error(problem)
}

/** OpenSSL's own message consists mostly of memory addresses and source paths. */
function explainTlsFailure(error: NodeJS.ErrnoException): never {
  const [, reason] = /:SSL routines:[^:]*:([^:]+)/.exec(error.message) ?? []
  if (reason !== undefined)
    error.message = `the TLS handshake has failed (${reason}); check that the port serves HTTPS`
  throw error
}

/** The values of `grpc.health.v1.HealthCheckResponse.ServingStatus`. */
const grpcStates = ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN']
/** Field 1 as a varint. */
const grpcStateTag = 0x08

async function probeGrpc(target: Target): Promise<void> {
  const { host, port, path, timeoutMs, headers: metadata } = target
  const socket = await openSocket(target)
  const origin = `http://${formatEndpoint({ host, port })}`
  const client = new GrpcClient(origin, { socket, maxMessageBytes: 4096 })
  const request = encodeMessage((writer) => writer.text(1, path))
  try {
    const [tag, value] = await client.unary(`/${grpcHealthContract}/Check`, request, {
      timeoutMs,
      metadata,
    })
    const state = (tag === grpcStateTag && grpcStates[value!]) || 'UNKNOWN'
    if (state !== 'SERVING') throw new Error(`the gRPC health status is ${state}`)
  } catch (error) {
    const isRefusal = ['PERMISSION_DENIED', 'UNAUTHENTICATED'].includes(statusOf(error) ?? '')
    throw isRefusal ? new CheckRefusal(messageOf(error)) : error
  } finally {
    client.close()
  }
}

async function probeBolt(target: Target): Promise<void> {
  const socket = await openSocket(target)
  const writer = new ByteWriter(32)
  encodeHeartbeat(writer, boltV1, 1)
  socket.write(writer.take())
  let response = Buffer.alloc(0)
  for await (const chunk of socket) {
    response = Buffer.concat([response, chunk as Buffer])
    // Protocol 1, type, command 0 (heartbeat), version, request id, codec, and status 0 (success).
    if (response.length < 12) continue
    const isAck = response[0] === 1 && response[1] === frameType.response
    if (isAck && response.readUInt16BE(2) === 0 && response.readUInt16BE(10) === 0) return
    throw new Error('the response is not a successful Bolt heartbeat')
  }
  throw new Error('the connection was closed without a response to the Bolt heartbeat')
}
