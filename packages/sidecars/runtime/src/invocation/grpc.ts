/** Service invocation over gRPC: `InvokeService` of Dapr and Layotto, and Dapr's proxying. */
import { STATUS_CODES } from 'node:http'
import { grpcError } from '@settee/grpc/internal'
import type { GrpcCall, GrpcMethod } from '@settee/grpc/internal/server'
import { headerText } from '@settee/kit/internal'
import { unary } from '../api/grpc-method.ts'
import { daprService, layottoService } from '../protocol/fields.ts'
import type { Caller } from './caller.ts'
import type { GrpcOutcome, InvocationResponse } from './contract.ts'
import { fromMetadata, toMetadata } from './headers.ts'
import { invokeResponse, invokeServiceRequest } from './messages.ts'
import { toGrpcStatus } from './statuses.ts'

export function invocationMethods(caller: Caller): Readonly<Record<string, GrpcMethod>> {
  const invoke = unary(invokeServiceRequest, invokeResponse, async ({ id, message }, call) => {
    const { verb, querystring } = message.httpExtension
    const [path = '', ...query] = message.method.split('?')
    const response = await caller.invokeForApp(id, {
      method: verb === 'UNSPECIFIED' ? '' : verb,
      path,
      query: [query.join('?'), querystring].filter((part) => part !== '').join('&'),
      headers: fromMetadata(call.metadata, message.contentType),
      body: message.data.value,
      typeUrl: message.data.typeUrl,
      timeoutMs: call.timeoutMs === Infinity ? undefined : call.timeoutMs,
    })
    const { headers, status, grpc, typeUrl, body } = response
    call.responseHeaders = { ...toMetadata(headers), ...(!grpc && { 'dapr-http-status': status }) }
    finish(call, grpc ?? toOutcome(response))
    return { data: { typeUrl, value: body }, contentType: headerText(headers, 'content-type') }
  })
  return { [`${daprService}/InvokeService`]: invoke, [`${layottoService}/InvokeService`]: invoke }
}

/** The runtime does not know the kind of a proxied method, so it treats each as a stream. */
export function findProxy(caller: Caller, path: string, call: GrpcCall): GrpcMethod | undefined {
  const id = headerText(call.metadata, 'dapr-app-id')
  if (id === '' || path.startsWith(`${daprService}/`)) return undefined
  return {
    async stream(stream) {
      const { metadata: headers, timeoutMs, signal } = call
      let outcome: GrpcOutcome = {
        status: 'INTERNAL',
        message: 'no status has arrived',
        trailers: {},
      }
      await caller.proxyForApp(
        id,
        { path, headers, messages: stream, timeoutMs, signal },
        async (item) => {
          if (item instanceof Uint8Array) await stream.send(item)
          else if ('headers' in item) call.responseHeaders = item.headers
          else outcome = item
        },
      )
      finish(call, outcome)
    },
  }
}

function toOutcome({ status, body }: InvocationResponse): GrpcOutcome {
  const text = Buffer.from(body.subarray(0, 400)).toString()
  const message = (STATUS_CODES[status] ?? `status ${status}`) + (text && `: ${text}`)
  return { status: toGrpcStatus(status), message, trailers: {} }
}

function finish(call: GrpcCall, { status, message, trailers }: GrpcOutcome): void {
  call.trailers = trailers
  if (status !== 'OK') throw grpcError(status, message)
}
