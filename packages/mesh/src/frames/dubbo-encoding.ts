/** Encodes the Dubbo frames that the sidecar sends itself, and changes attachments in Hessian. */
import { headerBytes, hessian2, responseStatus, type DubboFrame } from '@settee/dubbo'
import { encodeHessian, HessianReader, JavaException } from '@settee/hessian'
import type { Failure } from '../core/failure.ts'
import { describeFailure } from './failure-text.ts'
import * as fastjson2 from './fastjson2.ts'

/** Every Java caller may load this class. */
const exceptionClass = 'java.lang.RuntimeException'
/** The first value of a body that has an exception and no attachments, in Hessian. */
const exceptionKind = 0x90
const codePrefix = Buffer.from('SETTEE_MESH_')
/** The message of the sidecar's exception begins within this many bytes. */
const maxExceptionHeadBytes = 160

export function encodeFrame(flags: number, status: number, body: Buffer): Buffer {
  const frame = Buffer.concat([Buffer.of(0xda, 0xbb, flags, status), Buffer.alloc(12), body])
  frame.writeUInt32BE(body.length, headerBytes - 4)
  return frame
}

/**
 * Java's default cluster repeats a call after any status other than OK. So a request that may have
 * been executed gets the status OK and an exception, in the serialization that its caller expects.
 */
export function encodeFailure(request: DubboFrame, failure: Failure): Buffer {
  const { text, json, isRetryable } = describeFailure(failure)
  const isFastjson2 = request.serialization === fastjson2.serializationId
  let status: number = responseStatus.OK
  let body: Buffer
  if (!failure.mayHaveRun) {
    const {
      SERVER_THREADPOOL_EXHAUSTED_ERROR: busy,
      SERVICE_NOT_FOUND,
      BAD_REQUEST,
    } = responseStatus
    status = isRetryable ? busy : failure.cause === 'NO_ROUTE' ? SERVICE_NOT_FOUND : BAD_REQUEST
    body = isFastjson2 ? fastjson2.encodeText(text) : encodeHessian(text, 'dubbo')
  } else if (isFastjson2) body = fastjson2.encodeException(exceptionClass, text)
  else {
    const exception = new JavaException(exceptionClass, text, { fields: { setteeError: json } })
    body = Buffer.concat([Buffer.of(exceptionKind), encodeHessian(exception, 'dubbo')])
  }
  const frame = encodeFrame(isFastjson2 ? fastjson2.serializationId : hessian2, status, body)
  frame.writeUInt32BE(request.idHigh, 4)
  frame.writeUInt32BE(request.idLow, 8)
  return frame
}

/** Whether a response with the status OK has the exception of a sidecar further along. */
export function isFailureOfSidecar({
  bytes,
  bodyStart,
  bodyEnd,
  serialization,
}: DubboFrame): boolean {
  const isException =
    serialization === hessian2
      ? bytes[bodyStart] === exceptionKind
      : fastjson2.startsWithException(bytes, bodyStart)
  const end = Math.min(bodyEnd, bodyStart + maxExceptionHeadBytes)
  return isException && bytes.subarray(bodyStart, end).includes(codePrefix)
}

/** Returns the Hessian map `map`, in which `name` has the value `value`, or is absent. */
export function changeAttachment(map: Buffer, name: string, value: string | null): Buffer {
  const entry = [encodeHessian(name, 'dubbo'), encodeHessian(value, 'dubbo')]
  const tag = String.fromCharCode(map[0]!)
  if (tag !== 'H' && tag !== 'M') {
    return Buffer.concat([Buffer.from('H'), ...(value === null ? [] : entry), Buffer.from('Z')])
  }
  const parts: Buffer[] = []
  let keptFrom = 0
  let isRemoved = true
  try {
    const reader = new HessianReader(map, 1, map.length - 1, 'dubbo')
    if (tag === 'M') reader.skip()
    while (reader.offset < map.length - 1) {
      const start = reader.offset
      if (reader.read() !== name) reader.skip()
      else if (typeof reader.read() === 'string') {
        parts.push(map.subarray(keptFrom, start))
        keptFrom = reader.offset
      } else isRemoved = false
    }
  } catch {
    isRemoved = false
  }
  // Objects share definitions with other values, so they stay. The last entry of a name counts.
  const added = value === null && isRemoved ? [] : entry
  return Buffer.concat([...parts, map.subarray(keptFrom, -1), ...added, map.subarray(-1)])
}
