/** Delivers invocations and proxied gRPC calls to the runtime's own application. */
import { validateHeaderName, validateHeaderValue } from 'node:http'
import { unescape } from 'node:querystring'
import { grpcError, statuses, statusOf, type GrpcClientStream } from '@settee/grpc/internal'
import { headerText, messageOf } from '@settee/kit/internal'
import type { AppChannel } from '../application/channel.ts'
import { badRequest, runtimeError } from '../errors.ts'
import { daprCallbackService } from '../protocol/fields.ts'
import type { GrpcOutcome, Invocation, InvocationResponse, ProxyResponse } from './contract.ts'
import { forwardedHeaders, fromMetadata, toMetadata, withProtobufType } from './headers.ts'
import { invokeRequest, invokeResponse } from './messages.ts'
import { encodeTarget } from './paths.ts'
import { toHttpStatus } from './statuses.ts'

/** The application's request, whose headers are already chosen. */
export type Delivery = Omit<Invocation, 'callerId'>

/** Sends an HTTP request, or calls `OnInvoke` of a gRPC application. Resolves for any status. */
export async function deliver(
  app: AppChannel,
  delivery: Delivery,
  timeoutMs: number,
  streamSignal?: AbortSignal,
): Promise<InvocationResponse> {
  if (app.address.protocol === 'grpc')
    return app.concurrency.run(timeoutMs, () => callOnInvoke(app, delivery, timeoutMs))
  checkHttpRequest(delivery)
  const { method, path, query, headers, body } = delivery
  const response = await app.request({
    method,
    path: query === '' ? path : `${path}?${encodeTarget(query)}`,
    headers: withProtobufType(headers, delivery.typeUrl),
    body,
    timeoutMs,
    streamSignal,
  })
  const length = method === 'HEAD' ? response.headers['content-length'] : undefined
  const forwarded = forwardedHeaders(response.headers)
  return { ...response, headers: length ? { ...forwarded, 'content-length': length } : forwarded }
}

function checkHttpRequest({ method, headers }: Delivery): void {
  if (!/^[A-Z-]+$/.test(method) || method === 'CONNECT')
    throw badRequest(`invalid HTTP verb ${JSON.stringify(method)}; the application speaks HTTP`)
  try {
    for (const [name, value] of Object.entries(headers)) {
      validateHeaderName(name)
      validateHeaderValue(name, String(value))
    }
  } catch (error) {
    throw badRequest(messageOf(error))
  }
}

async function callOnInvoke(
  app: AppChannel,
  { method, path, query, headers, body, typeUrl }: Delivery,
  timeoutMs: number,
): Promise<InvocationResponse> {
  const request = invokeRequest.encode({
    method: unescape(path.slice(1)),
    data: { typeUrl, value: body },
    contentType: headerText(headers, 'content-type'),
    httpExtension: { verb: method, querystring: query },
  })
  const metadata = toMetadata(headers)
  const call = app.stream(`${daprCallbackService}/OnInvoke`, metadata, timeoutMs)
  void call.send(request)
  call.end()
  let bytes: Buffer
  try {
    bytes = await call.readOne()
  } catch (error) {
    app.assertSent(call, error)
    const grpc = readOutcome(call, path, error)
    const text = JSON.stringify({ code: statuses.indexOf(grpc.status), message: grpc.message })
    return {
      status: toHttpStatus(grpc.status),
      headers: fromMetadata(readHeaders(call), 'application/json'),
      body: Buffer.from(text),
      grpc,
    }
  }
  const { data, contentType } = invokeResponse.decode(bytes)
  return {
    status: 200,
    headers: fromMetadata(call.headers, contentType),
    body: data.value,
    typeUrl: data.typeUrl,
    grpc: readOutcome(call, path),
  }
}

/** Connects `requests` to a gRPC call of the application, and yields its responses. */
export async function* relay(
  call: GrpcClientStream,
  path: string,
  requests: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): AsyncGenerator<ProxyResponse> {
  const cancel = (): void => call.abort(grpcError('CANCELLED', 'the caller has cancelled the call'))
  if (signal.aborted) cancel()
  signal.addEventListener('abort', cancel)
  const sendAll = async (): Promise<void> => {
    for await (const message of requests) if (!(await call.send(message))) return
    call.end()
  }
  sendAll().catch(cancel)
  let hasSentHeaders = false
  let failure: unknown
  try {
    for await (const message of call) {
      if (!hasSentHeaders) yield { headers: forwardedHeaders(call.headers) }
      hasSentHeaders = true
      yield message
    }
  } catch (error) {
    failure = error
  }
  if (!hasSentHeaders) yield { headers: forwardedHeaders(readHeaders(call)) }
  yield readOutcome(call, path, failure)
}

/** A response that consists only of its status has trailers, but no headers. */
function readHeaders({ headers }: GrpcClientStream): GrpcClientStream['headers'] {
  return headers['grpc-status'] === undefined ? headers : {}
}

/** @throws SETTEE_RUNTIME_APP_NO_RESPONSE if `error` is not a status that the application sent. */
function readOutcome(call: GrpcClientStream, path: string, error?: unknown): GrpcOutcome {
  const sent = call.headers['grpc-status'] === undefined ? call.trailers : call.headers
  const trailers = fromMetadata(sent, '')
  if (error === undefined) return { status: 'OK', message: '', trailers }
  const status = statusOf(error)
  if (status !== undefined && status === statuses[Number(sent['grpc-status'])])
    return { status, message: messageOf(error), trailers }
  // UNAVAILABLE would make the caller repeat a call that may have run.
  throw runtimeError(
    'SETTEE_RUNTIME_APP_NO_RESPONSE',
    `the application has not responded to ${path.slice(0, 200)}, and may have handled it: ${messageOf(error)}`,
  )
}
