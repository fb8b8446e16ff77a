/**
 * The body of a response. Dubbo's equivalents: DubboCodec and DecodeableRpcResult.
 *
 *     status OK      kind | the exception, the value, or nothing | attachments, if kind is 3 to 5
 *     other status   the text of the error
 */
import {
  HessianReader,
  HessianWriter,
  isNullableJavaType,
  java,
  type JavaType,
} from '@settee/hessian/internal'
import type { ByteWriter } from '@settee/wire/internal'
import { badBody, openBody } from './body.ts'
import {
  beginFrame,
  endFrame,
  hessian2,
  responseStatus,
  type DubboFrame,
  type RequestId,
} from './frame.ts'

/** With attachments, each kind is larger by 3. */
const resultKind = { exception: 0, value: 1, nothing: 2 } as const
const maxKind = 5
/** Longer texts of errors are cut, in characters. */
const maxErrorTextLength = 2000

/** What a method has returned or thrown. */
export interface Outcome {
  readonly isException: boolean
  readonly value: unknown
  /** Callers read them since version 2.0.2 of the protocol. */
  readonly responseAttachments?: Readonly<Record<string, unknown>> | undefined
}

export interface DubboResponse extends RequestId, Outcome {
  /** See `responseStatus`. Unless it is OK, `value` is the text of the error. */
  readonly status: number
  /** The type of `value`, such as `java.object` or `java.throwable`. */
  readonly type: JavaType
  /** When the caller stops waiting, in monotonic ms of the clock; undefined means never. */
  readonly deadlineMs?: number | undefined
}

/**
 * Appends a frame. Without attachments, callers of every protocol version can read it. Throws
 * the errors of Hessian, and SETTEE_DUBBO_MESSAGE_TOO_LARGE.
 */
export function encodeResponse(
  writer: ByteWriter,
  response: DubboResponse,
  maxPayloadBytes: number,
): void {
  const { status, value, type } = response
  const attachments = status === responseStatus.OK ? response.responseAttachments : undefined
  const kindOffset = attachments === undefined ? 0 : 3
  const bodyStart = beginFrame(writer, hessian2, status, response.idHigh, response.idLow)
  const hessian = new HessianWriter(writer, 'dubbo')
  if (status !== responseStatus.OK) {
    // A character takes at most three bytes, so the text fits into any frame.
    hessian.write(String(value).slice(0, Math.min(maxErrorTextLength, maxPayloadBytes / 4)))
  } else if (type.className === 'void' || ((value ?? null) === null && isNullableJavaType(type))) {
    hessian.write(resultKind.nothing + kindOffset)
  } else {
    hessian.write((response.isException ? resultKind.exception : resultKind.value) + kindOffset)
    hessian.write(value, type, response.isException ? 'error' : 'result')
  }
  if (attachments !== undefined) hessian.write(attachments, java.plain)
  endFrame(writer, bodyStart, maxPayloadBytes)
}

const encodedNull = Buffer.of(0x4e)

/** Reads a response with the status OK. Throws the errors of `dubbo` and Hessian. */
export function readOutcome(
  frame: DubboFrame,
  type?: JavaType,
  exceptionType: JavaType = java.throwable,
  readsAttachments = false,
): Outcome {
  const reader = openBody(frame)
  const kind = reader.read()
  if (typeof kind !== 'number' || !Number.isInteger(kind) || kind < 0 || kind > maxKind) {
    throw badBody('it does not begin with the kind of a result')
  }
  const isException = kind % 3 === resultKind.exception
  // The type decides what null becomes, and whether it is allowed.
  const valueReader =
    kind % 3 === resultKind.nothing ? new HessianReader(encodedNull, 0, 1, 'dubbo') : reader
  const value = isException ? reader.read(exceptionType, 'error') : valueReader.read(type, 'result')
  if (!readsAttachments || kind < 3) return { isException, value }
  return { isException, value, responseAttachments: readAttachments(reader) }
}

/** A Java provider may attach any object, which must not fail the call. */
function readAttachments(reader: HessianReader): Outcome['responseAttachments'] {
  try {
    return reader.read(java.plain) as Outcome['responseAttachments']
  } catch {
    return undefined
  }
}

/**
 * Reads a response with another status than OK. Never throws. A Java provider writes the text in
 * its own preferred serialization, in which case the printable characters are returned.
 */
export function readErrorText(frame: DubboFrame): string {
  try {
    return String(openBody(frame).read()).slice(0, maxErrorTextLength)
  } catch {
    const end = Math.min(frame.bodyEnd, frame.bodyStart + maxErrorTextLength)
    return frame.bytes.toString('latin1', frame.bodyStart, end).replaceAll(/[^ -~\n]/g, '')
  }
}
