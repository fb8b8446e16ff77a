/** Dapr's bindings API over HTTP and gRPC. */
import type { GrpcMethod } from '@settee/grpc/internal/server'
import { isSetteeError, type SetteeError } from '@settee/kit/internal'
import * as v from 'valibot'
import { toHttpFailure } from '../api/failures.ts'
import { unary } from '../api/grpc-method.ts'
import { noContent, type HttpRoute } from '../api/http-route.ts'
import type { BlockHost } from '../block-host.ts'
import type { BuildingBlock } from '../block.ts'
import { badRequest } from '../errors.ts'
import { daprService, layottoService } from '../protocol/fields.ts'
import { checkJson } from '../protocol/json.ts'
import { CronBindings } from './cron-bindings.ts'
import { readFields } from './json-fields.ts'
import { bindingRequest, bindingResponse } from './messages.ts'
import type { BindingMetadata, BindingRequest } from './output.ts'
import { Outputs } from './outputs.ts'

const errorCode = 'ERR_INVOKE_OUTPUT_BINDING'
/** Clients refuse a response whose headers have more than 8 KiB (gRPC) or 16 KiB (Node). */
const maxGrpcHeaderBytes = 4096
const maxHttpHeaderBytes = 14_000
/** What HTTP/2 counts for each header besides its name and value. */
const headerOverheadBytes = 32

export function createBindingsBlock(runtime: BlockHost): BuildingBlock {
  const components = runtime.config.components.filter(({ kind }) => kind === 'bindings')
  const outputs = new Outputs(runtime, components)
  const crons = new CronBindings(runtime, components, outputs)
  const method = createMethod(outputs)
  return {
    httpRoutes: [createRoute(outputs)],
    grpcMethods: {
      [`${daprService}/InvokeBinding`]: method,
      [`${layottoService}/InvokeBinding`]: method,
    },
    open: async () => crons.open(),
    close: () => crons.close(),
    stop: () => crons.close().finally(() => outputs.close()),
  }
}

function createMethod(outputs: Outputs): GrpcMethod {
  return unary(bindingRequest, bindingResponse, async (request, call) => {
    const toAsciiHeaders = (metadata: BindingMetadata = {}): Record<string, string> =>
      toHeaders(metadata, maxGrpcHeaderBytes, (value) => value.replaceAll(/[^ -~]/g, ' ').trim())
    try {
      const response = await outputs.invoke(request.name, request, call.signal)
      call.responseHeaders = toAsciiHeaders(response?.metadata)
      return response ?? {}
    } catch (error) {
      if (isSetteeError(error)) call.trailers = toAsciiHeaders(metadataOf(error))
      throw error
    }
  })
}

function createRoute(outputs: Outputs): HttpRoute {
  const toUtf8Headers = (metadata: BindingMetadata = {}): Record<string, string> =>
    toHeaders(metadata, maxHttpHeaderBytes, (value) =>
      Buffer.from(value.replaceAll(/\p{Cc}/gu, ' ')).toString('latin1'),
    )
  return {
    methods: 'POST PUT',
    path: '/bindings/:name',
    errorCode,
    async handle({ params, body, signal }) {
      try {
        const response = await outputs.invoke(params['name']!, readRequest(body), signal)
        if (response === undefined) return noContent
        const headers = { 'content-type': 'application/json', ...toUtf8Headers(response.metadata) }
        return { status: 200, headers, body: response.data }
      } catch (error) {
        if (!isSetteeError(error) || metadataOf(error) === undefined) throw error
        const failure = toHttpFailure(error, errorCode)
        return { ...failure, headers: { ...failure.headers, ...toUtf8Headers(metadataOf(error)) } }
      }
    },
  }
}

function metadataOf({ details }: SetteeError): BindingMetadata | undefined {
  return details['metadata'] as BindingMetadata | undefined
}

/** Leaves out the longest values if they do not fit, so that the caller still gets the outcome. */
function toHeaders(
  metadata: BindingMetadata,
  maxBytes: number,
  encode: (value: string) => string,
): Record<string, string> {
  const headers: Record<string, string> = {}
  const entries = Object.entries(metadata).toSorted(([, a], [, b]) => a.length - b.length)
  let sizeBytes = 0
  for (const [key, value] of entries) {
    const [name, text] = [`metadata.${key.toLowerCase()}`, encode(value)]
    sizeBytes += name.length + text.length + headerOverheadBytes
    if (sizeBytes <= maxBytes && /^[\w.-]+(?<!-bin)$/.test(name)) headers[name] = text
  }
  return headers
}

const requestSchema = v.object({
  operation: v.nullish(v.string(), ''),
  metadata: v.nullish(v.record(v.string(), v.nullish(v.string(), '')), {}),
})

/** The data stays JSON text, so that its numbers keep their digits. */
function readRequest(body: Buffer): BindingRequest {
  const fields = readFields(checkJson(body))
  if (fields === undefined) throw badRequest('the body must be a JSON object')
  const input = { operation: fields.parse('operation'), metadata: fields.parse('metadata') }
  const result = v.safeParse(requestSchema, input)
  if (result.success) return { ...result.output, data: fields.bytes('data') }
  throw badRequest('operation must be a string, and metadata an object whose values are strings')
}
