/**
 * Inspects and cleans Bolt frames. SOFARPC sends the names and the properties of a call twice, in the
 * header map and in the SofaRequest, and providers differ in which they read, so both are checked.
 * Entries are cut out of the bytes, and everything else is copied without being encoded again.
 */
import {
  BoltFrame,
  codecId,
  createHeaderKey,
  findFieldEnd,
  HeaderReader,
} from '@settee/bolt/internal'
import {
  internedText,
  maxSectionBytes,
  responseStatus,
  responseStatusName,
} from '@settee/bolt/internal'
import { sofaHeader, sofaRequestClass, sofaResponseClass } from '@settee/bolt/internal'
import { encodeHessian, HessianReader, type HessianDialect } from '@settee/hessian/internal'
import { callerProofHeader, forwardedCallerHeader } from '@settee/kit/internal'
import { quote, type BoltCall } from '@settee/mesh/internal/embed'
import { dialectAt, errorHeader, writeHeader } from '@settee/rpc/internal/frames'
import { ByteWriter, callerHeaders, type RequestHeaders } from '@settee/wire/internal'
import { actionKeyHeader } from '../types.ts'
import { actionFlagsHeader, actionTimeHeader } from '../tcc/action-headers.ts'
import { passAll, type Rule, type RuleContext, type Rules } from './allow-list.ts'
import { exceptionCode, findErrorCode, requireSame, type Call, type Inspector } from './call.ts'
import { limitsFor } from './hessian-limits.ts'
import { isFalse } from './try-result.ts'

/** In the other codecs, the content has only the arguments or the result. */
const readableCodecs = new Set<number>([
  codecId.hessian2,
  codecId.protobuf,
  codecId.json,
  codecId.settee,
])
const nestedProperties = new Set(['rpc_trace_context', 'rpc_req_baggage'])
const hessianNull = 0x4e
const maxKnownRequests = 64
const maxKnownBytes = 1024
const maxIdleWriterBytes = 2 ** 20

/** The service as the request spells it. */
let spelledService = ''
const checkService: Rule = (value) => requireSame('service', value, spelledService)

const requestRules: Rules = new Map<string, Rule>([
  [sofaHeader.service.name, checkService],
  [sofaHeader.targetService.name, checkService],
  [sofaHeader.methodName.name, (value, call) => requireSame('method', value, call.method)],
  ...passAll('protocol type generic.revise sofa_head_generic_type sofa_head_serialize_type'),
  ...passAll(sofaHeader.deadlineRemainTime.name),
])

const responseRules: Rules = new Map<string, Rule>([
  [sofaHeader.responseError.name, noteError],
  [errorHeader.name, noteError],
  ...passAll('settee_mesh_verdict sofa_head_response_exception sofa_head_serialize_type'),
])

const ownKeys = new Map(
  [...callerHeaders, actionKeyHeader, actionFlagsHeader, actionTimeHeader].map((name) => [
    name,
    createHeaderKey(name),
  ]),
)
const ownReader = new HeaderReader([...ownKeys.values()])
const ownHeaders: RequestHeaders = {
  header(name) {
    const key = ownKeys.get(name)!
    if (name === callerProofHeader) return ownReader.secret(key)
    return name === forwardedCallerHeader ? ownReader.name(key) : ownReader.text(key)
  },
}
/** The entries that the gateway has recently added, by their value. */
const encodedEntries = new Map<string, { name: string; bytes: Buffer }>()
const maxEncodedEntries = 1024

/** The SofaRequests without properties that a connection has sent, by their method. */
const knownRequests = new WeakMap<object, Map<string, { service: string; bytes: Buffer }>>()

/** One frame is edited at a time. `output` replaces its bytes up to `editedEnd`. */
const frame = new BoltFrame()
let output = new ByteWriter(4096)
let editedEnd = 0

export const boltInspector: Inspector<BoltCall> = {
  protocol: 'bolt',

  readNames(request, call) {
    call.service = spelledService = request.service
    call.method = request.method
    // Without its last byte, the frame is loaded without a second check of the checksum.
    frame.load(request.bytes, 0, request.sizeBytes - 1)
    if (frame.className !== sofaRequestClass) throw new Error('it is not a request of SOFARPC')
    checkCodec()
    ownReader.load(frame)
    return ownHeaders
  },

  cleanRequest(request, call, added) {
    beginEditing(frame.headerStart)
    cleanHeaders(requestRules, call)
    copyTo(frame.contentStart)
    for (let at = 0; at < added.length; at += 2) addHeader(added[at]!, added[at + 1]!)
    const headerBytes = output.length
    if (headerBytes > maxSectionBytes) throw new Error('its headers are too large')
    if (frame.codec === codecId.hessian2) cleanSofaRequest(request.source, call)
    request.replaceHead(output.bytes(), headerBytes, editedEnd)
  },
}

/** Notes a failure in `call`. Returns undefined if the frame crosses as it is. */
export function cleanBoltResponse(
  call: Call,
  bytes: Buffer,
  start: number,
  end: number,
): Buffer | undefined {
  frame.load(bytes, start, end - 1)
  const { status, classStart, headerStart, contentStart, contentEnd } = frame
  const isSofa = frame.className === sofaResponseClass
  if (status !== responseStatus.SUCCESS) call.errorCode = responseStatusName(status)
  else if (!isSofa) throw new Error('it is not a response of SOFARPC')
  if (contentStart < contentEnd) checkCodec()
  beginEditing(start)
  cleanHeaders(responseRules, call)
  const headerBytes = output.length + contentStart - editedEnd - (headerStart - start)
  if (isSofa && frame.codec === codecId.hessian2 && contentStart < contentEnd) {
    cleanSofaResponse(call)
  } else call.isResultFalse = isFalse(bytes, contentStart, contentEnd)
  if (editedEnd === start) return undefined
  copyTo(contentEnd)
  output.patchU16(classStart - start - 6, headerBytes)
  output.patchU32(classStart - start - 4, output.length - headerBytes - (headerStart - start))
  copyTo(end)
  return output.bytes()
}

function noteError(value: string, call: RuleContext): string {
  if (value !== 'false') call.errorCode = findErrorCode(value) ?? call.errorCode ?? exceptionCode
  return value
}

function checkCodec(): void {
  if (readableCodecs.has(frame.codec)) return
  throw new Error(`it has the serializer ${frame.codec}; use hessian2, protobuf or json`)
}

function beginEditing(start: number): void {
  if (output.length > maxIdleWriterBytes) output = new ByteWriter(4096)
  output.reset()
  editedEnd = start
}

function copyTo(end: number): void {
  if (end > editedEnd) output.raw(frame.bytes.subarray(editedEnd, end))
  editedEnd = end
}

function cut(start: number, end: number): void {
  copyTo(start)
  editedEnd = end
}

function addHeader(name: string, value: string): void {
  const known = encodedEntries.get(value)
  if (known?.name === name) return output.raw(known.bytes)
  const start = output.length
  writeHeader(output, name, value)
  // The key of an action does not recur.
  if (name === actionKeyHeader) return
  if (encodedEntries.size === maxEncodedEntries) encodedEntries.clear()
  encodedEntries.set(value, { name, bytes: Buffer.copyBytesFrom(output.bytes(start)) })
}

function cleanHeaders(rules: Rules, call: Call): void {
  const { bytes, headerStart, contentStart } = frame
  for (let keyAt = headerStart, nextAt = 0; keyAt < contentStart; keyAt = nextAt) {
    const valueAt = findFieldEnd(bytes, keyAt, contentStart)
    nextAt = findFieldEnd(bytes, valueAt, contentStart)
    const name = internedText(bytes, keyAt + 4, valueAt)
    const rule = call.allowList!.ruleOf(rules, name)
    if (rule === true) continue
    const value = rule && internedText(bytes, valueAt + 4, nextAt)
    const passed = rule?.(value!, call)
    if (passed !== undefined && passed === value) continue
    cut(keyAt, nextAt)
    writeHeader(output, name, passed)
  }
}

function openContent(): HessianReader {
  const { bytes, contentStart, contentEnd } = frame
  const limits = limitsFor(contentEnd - contentStart)
  return new HessianReader(bytes, contentStart, contentEnd, readDialect(), limits)
}

function readDialect(): HessianDialect {
  return dialectAt(frame.bytes, frame.contentStart)
}

function cleanSofaRequest(connection: object, call: Call): void {
  const { bytes, contentStart, contentEnd } = frame
  const known = knownRequests.get(connection)?.get(call.method)
  if (known?.service === spelledService) {
    const end = Math.min(contentStart + known.bytes.length, contentEnd)
    if (known.bytes.compare(bytes, contentStart, end) === 0) return
  }
  const reader = openContent()
  const { className, fieldNames } = reader.readObjectHeader()
  const hasNames = ['methodName', 'targetServiceUniqueName'].every((one) =>
    fieldNames.includes(one),
  )
  if (className !== sofaRequestClass || !hasNames) throw new Error('it has no SofaRequest')
  let hasProperties = false
  for (const name of fieldNames) {
    if (name === 'methodName') requireSame('method', readScalar(reader), call.method)
    else if (name === 'targetServiceUniqueName')
      requireSame('service', readScalar(reader), spelledService)
    else if (name === 'targetAppName') readScalar(reader)
    else if (name === 'methodArgSigs') reader.skip()
    else if (name !== 'requestProps') throw new Error(`its SofaRequest has a field ${quote(name)}`)
    else if (cleanProperties(reader, '', requestRules, call)) hasProperties = true
  }
  if (hasProperties || reader.offset - contentStart > maxKnownBytes) return
  const byMethod = knownRequests.get(connection) ?? new Map()
  if (byMethod.size === maxKnownRequests) byMethod.clear()
  const copy = Buffer.copyBytesFrom(bytes, contentStart, reader.offset - contentStart)
  knownRequests.set(connection, byMethod.set(call.method, { service: spelledService, bytes: copy }))
}

function cleanSofaResponse(call: Call): void {
  const reader = openContent()
  for (const name of reader.readObjectHeader().fieldNames) {
    if (name === 'responseProps') cleanProperties(reader, '', responseRules, call)
    else if (name === 'isError') noteError(String(readScalar(reader)), call)
    else {
      if (reader.peekClass()?.isThrowable === true) call.errorCode ??= exceptionCode
      const valueAt = reader.offset
      reader.skip()
      if (name === 'appResponse') call.isResultFalse = isFalse(frame.bytes, valueAt, reader.offset)
    }
  }
}

/**
 * Returns false if there is no map. Later values refer to maps and objects by their position in the
 * stream, so only scalar entries can be removed, and an emptied map stays.
 */
function cleanProperties(reader: HessianReader, prefix: string, rules: Rules, call: Call): boolean {
  if (frame.bytes[reader.offset] === hessianNull) return reader.read() !== null
  reader.readMapHeader()
  while (reader.hasNextEntry()) {
    const start = reader.offset
    const key = String(readScalar(reader))
    if (prefix === '' && nestedProperties.has(key)) {
      cleanProperties(reader, `${key}.`, rules, call)
      continue
    }
    const valueAt = reader.offset
    const value = readScalar(reader, key)
    const passed =
      typeof value === 'string' ? call.allowList!.pass(rules, prefix + key, value, call) : undefined
    if (passed === value) continue
    cut(passed === undefined ? start : valueAt, reader.offset)
    if (passed !== undefined) output.raw(encodeHessian(passed, readDialect()))
  }
  return true
}

function readScalar(reader: HessianReader, property?: string): unknown {
  const value = reader.peekClass() ?? reader.read()
  if (typeof value !== 'object' || value === null) return value
  const subject = property === undefined ? 'a name' : `the property ${quote(property)}`
  throw new Error(`${subject} is an object; only strings can cross`)
}
