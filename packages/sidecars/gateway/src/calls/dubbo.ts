/**
 * Inspects and cleans Dubbo frames in Hessian and fastjson2. Java prefers the attachments `path` and
 * `version` to the head of a request, so the attachments are written anew, each name once.
 */
import {
  DubboFrame,
  formatDescriptor,
  headerBytes,
  hessian2,
  readAttachments,
} from '@settee/dubbo/internal'
import { responseStatus, responseStatusName, type Attachments } from '@settee/dubbo/internal'
import { encodeHessian, HessianReader } from '@settee/hessian/internal'
import { fastjson2, quote, type DubboCall } from '@settee/mesh/internal/embed'
import { passAll, type AllowList, type Rule, type Rules } from './allow-list.ts'
import { exceptionCode, findErrorCode, requireSame, type Call, type Inspector } from './call.ts'
import { limitsFor } from './hessian-limits.ts'
import { isFalse } from './try-result.ts'

/** The values of a body, in either serialization. */
interface Body {
  readonly offset: number
  skip(): void
  read(): unknown
  readAttachments(): Attachments
}

/** The last request of a connection. Without a trace, the next one usually has the same attachments. */
interface Cleaned {
  readonly original: Readonly<Attachments>
  readonly allowList: AllowList
  readonly added: readonly string[]
  readonly attachments: Readonly<Attachments>
  readonly map: Buffer
  readonly xid: string
  readonly traceId: string
  readonly idempotencyKey: string
  readonly hasLostKey: boolean
}

const genericDescriptor = formatDescriptor([
  'java.lang.String',
  '[Ljava.lang.String;',
  '[Ljava.lang.Object;',
])
/** With the other values, a Java provider decodes arguments with a further serialization. */
const genericPattern = /^(?:true|false|raw\.return)$/i
/** Protocol version, interface, version, method and descriptor. */
const headValueCount = 5
/** The first value of a response. From `withAttachments` on, the kinds repeat. */
const resultKind = { exception: 0, nothing: 2, withAttachments: 3, last: 5 }
/** The message of an exception begins within this many bytes, unless a stack trace precedes it. */
const maxErrorHeadBytes = 256

const requestRules: Rules = new Map<string, Rule>([
  ...passAll('path version group timeout _TO'),
  ['generic', checkGeneric],
])
const responseRules: Rules = new Map(passAll('dubbo'))

const frame = new DubboFrame()
const lastCleaned = new WeakMap<object, Cleaned>()

export const dubboInspector: Inspector<DubboCall> = {
  protocol: 'dubbo',

  readNames(request, call) {
    const { interfaceName, version, methodName, descriptor } = request.head
    const { path = interfaceName, version: repeatedVersion = version } = request.attachments
    call.service = request.service
    call.method = methodName
    requireSame('service', path, interfaceName)
    requireSame('version', repeatedVersion || '0.0.0', version || '0.0.0')
    if (interfaceName.includes(':') || version.includes(':')) throw new Error('a name has a colon')
    frame.load(request.bytes, 0, request.sizeBytes)
    if (methodName !== '$invoke' && methodName !== '$invokeAsync') return request
    if (descriptor !== genericDescriptor) throw new Error(`${methodName} has other parameters`)
    const body = openBody()
    for (let left = headValueCount; left > 0; left--) body.skip()
    const name = body.read()
    if (typeof name !== 'string') throw new Error(`${methodName} names no method`)
    call.method = name
    return request
  },

  cleanRequest(request, call, added) {
    const { attachments: original, source } = request
    const allowList = call.allowList!
    let cleaned = lastCleaned.get(source)
    const isSame = cleaned?.original === original && cleaned.allowList === allowList
    if (!isSame || !haveSameItems(cleaned!.added, added)) {
      const kept = filter(original, requestRules, call).set('interface', request.head.interfaceName)
      for (let at = 0; at < added.length; at += 2) kept.set(added[at]!, added[at + 1]!)
      const attachments = toAttachments(kept)
      const { xid, traceId, idempotencyKey, hasLostKey } = call
      const noted = { xid, traceId, idempotencyKey, hasLostKey }
      cleaned = { original, allowList, added, attachments, map: encode(kept), ...noted }
      lastCleaned.set(source, cleaned)
    }
    call.xid = cleaned!.xid
    call.traceId = cleaned!.traceId
    call.idempotencyKey = cleaned!.idempotencyKey
    call.hasLostKey = cleaned!.hasLostKey
    request.replaceAttachments(cleaned!.attachments, cleaned!.map)
  },
}

/** Notes a failure in `call`. Returns undefined if the frame crosses as it is. */
export function cleanDubboResponse(
  call: Call,
  bytes: Buffer,
  start: number,
  end: number,
): Buffer | undefined {
  const { status } = frame.load(bytes, start, end)
  if (status !== responseStatus.OK) {
    call.errorCode = findCodeInBody() ?? responseStatusName(status)
    return undefined
  }
  const body = openBody()
  const kind = Number(body.read())
  if (!(kind >= 0 && kind <= resultKind.last)) throw new Error('it has no kind of result')
  const outcome = kind % resultKind.withAttachments
  if (outcome === resultKind.exception) call.errorCode = findCodeInBody() ?? exceptionCode
  if (kind < resultKind.withAttachments && call.branch === undefined) return undefined
  const valueAt = body.offset
  if (outcome !== resultKind.nothing) body.skip()
  call.isResultFalse = isFalse(bytes, valueAt, body.offset)
  if (kind < resultKind.withAttachments) return undefined
  const kept = bytes.subarray(start, body.offset)
  const changed = Buffer.concat([kept, encode(filter(body.readAttachments(), responseRules, call))])
  changed.writeUInt32BE(changed.length - headerBytes, headerBytes - 4)
  return changed
}

function checkGeneric(value: string): string {
  if (genericPattern.test(value)) return value
  throw new Error(`it has generic=${quote(value)}; set generic=true`)
}

function findCodeInBody(): string | undefined {
  const { bytes, bodyStart, bodyEnd } = frame
  const head = bytes.toString('latin1', bodyStart, Math.min(bodyEnd, bodyStart + maxErrorHeadBytes))
  return findErrorCode(head.slice(Math.max(head.indexOf('SETTEE_'), 0)))
}

function haveSameItems(one: readonly string[], other: readonly string[]): boolean {
  for (let at = 0; at < one.length; at++) if (one[at] !== other[at]) return false
  return one.length === other.length
}

function filter(attachments: Readonly<Attachments>, rules: Rules, call: Call): Map<string, string> {
  const kept = new Map<string, string>()
  for (const name of Object.keys(attachments)) {
    const value = call.allowList!.pass(rules, name, attachments[name]!, call)
    if (value !== undefined) kept.set(name, value)
  }
  return kept
}

function toAttachments(entries: Map<string, string>): Attachments {
  const attachments = Object.create(null) as Attachments
  for (const [name, value] of entries) attachments[name] = value
  return attachments
}

function encode(entries: Map<string, string>): Buffer {
  if (frame.serialization === hessian2) return encodeHessian(entries, 'dubbo')
  return fastjson2.encodeAttachments(toAttachments(entries))
}

function openBody(): Body {
  const { serialization, bytes, bodyStart, bodyEnd } = frame
  if (serialization === hessian2) {
    return new HessianBody(bytes, bodyStart, bodyEnd, 'dubbo', limitsFor(bodyEnd - bodyStart))
  }
  if (serialization !== fastjson2.serializationId) {
    throw new Error(`it has the serialization ${serialization}; use hessian2 or fastjson2`)
  }
  const body = new Fastjson2Body(bytes.subarray(0, bodyEnd))
  body.offset = bodyStart
  return body
}

class HessianBody extends HessianReader implements Body {
  readAttachments(): Attachments {
    return readAttachments(this)
  }
}

class Fastjson2Body extends fastjson2.Reader implements Body {
  skip(): void {
    this.takeValue()
  }

  read(): unknown {
    return new fastjson2.Reader(this.takeValue()).readScalar()
  }

  readAttachments(): Attachments {
    return fastjson2.readAttachments(this.takeValue())
  }
}
