/** Encodes the Bolt frames with content that the sidecar sends itself. */
import {
  boltV1,
  boltV2,
  boltV2Revision1,
  codecId,
  createBytesCodec,
  createHeaderKey,
  createRequestTemplate,
  createResponseTemplate,
  FrameEncoder,
  jsonCodec,
  responseStatus,
  sofaHeader,
  sofaRequestClass,
  sofaResponseClass,
  type BoltDialect,
  type BoltFrame,
  type ContentCodec,
  type HeaderKey,
} from '@settee/bolt/internal'
import { HessianWriter, JavaException } from '@settee/hessian/internal'
import {
  dialectAt,
  errorHeader,
  findTextFormat,
  serverExceptionClass,
  writeErrorResponse,
} from '@settee/rpc/internal/frames'
import { ByteWriter } from '@settee/wire/internal'
import type { Failure } from '../core/failure.ts'
import { describeFailure } from './failure-text.ts'

/** By the revision in a frame. */
export const dialects: readonly BoltDialect[] = [boltV1, boltV2Revision1, boltV2]

/**
 * Tells another sidecar the verdict of a failure. The error code could not, because a handler may
 * pass on the error of its own call.
 */
export const verdictHeader: HeaderKey = createHeaderKey('settee_mesh_verdict')

const encoder = new FrameEncoder()

/**
 * SOFARPC drops the text of most error statuses, and repeats a call after "busy" and "timeout". So
 * its callers get the status SUCCESS and an error of the framework, which it shows and never repeats.
 */
export function encodeFailure(request: BoltFrame, failure: Failure): Buffer {
  const { bytes, codec, contentStart, contentEnd, dialect, requestId } = request
  if (failure.isAnswer && failure.httpStatus === 200) return encodeSuccess(request, failure)
  const { text, json, isRetryable } = describeFailure(failure)
  const isSofa = request.className === sofaRequestClass
  const isHessian = codec === codecId.hessian2 && contentStart < contentEnd
  const hessianDialect = isHessian ? dialectAt(bytes, contentStart) : 'sofa3'
  const encode: ContentCodec['encode'] = isSofa
    ? (output) => writeErrorResponse(output, hessianDialect, text)
    : (output) =>
        new HessianWriter(output, hessianDialect).write(
          new JavaException(serverExceptionClass, text),
        )
  const textCodec = isSofa ? findTextFormat(codec)?.templatesFor(dialect).refusal.codec : undefined
  const template = createResponseTemplate({
    dialect,
    className: isSofa ? sofaResponseClass : serverExceptionClass,
    codec: textCodec ?? { ...jsonCodec, id: codecId.hessian2, encode },
  })
  const writer = new ByteWriter(1024)
  const status = isSofa ? responseStatus.SUCCESS : responseStatus.SERVER_EXCEPTION
  encoder.beginResponse(writer, template, requestId, status)
  if (isSofa) {
    encoder.header(sofaHeader.responseError, 'true')
    encoder.header(errorHeader, json)
    if (isRetryable) encoder.header(verdictHeader, 'refused')
    else if (failure.mayHaveRun) encoder.header(verdictHeader, 'failed')
  }
  encoder.finish(text)
  return writer.bytes()
}

/** Only MOSN's `direct_response` gives it: a success whose content is the route's body. */
function encodeSuccess({ dialect, requestId }: BoltFrame, { response }: Failure): Buffer {
  const codec = createBytesCodec(codecId.hessian2)
  const template = createResponseTemplate({ dialect, className: '', codec })
  const writer = new ByteWriter(1024)
  encoder.beginResponse(writer, template, requestId, responseStatus.SUCCESS)
  encoder.finish(response!.body)
  return writer.bytes()
}

/** Encodes one of the one-way requests that Settee's clients and servers exchange. */
export function encodeNotice(dialect: number, className: string, content: unknown): Buffer {
  const options = { dialect: dialects[dialect]!, className, codec: jsonCodec, oneway: true }
  const writer = new ByteWriter(128)
  encoder.beginRequest(writer, createRequestTemplate(options), 0, 0)
  encoder.finish(content)
  return writer.bytes()
}
