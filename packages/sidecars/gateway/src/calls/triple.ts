/** Inspects and cleans the headers of Triple and gRPC calls. Their messages are not changed. */
import { idempotencyKeyName } from '@settee/kit/internal'
import type { Http2Exchange } from '@settee/mesh/internal/embed'
import { passAll, type Rule, type RuleContext, type Rules } from './allow-list.ts'
import { exceptionCode, findErrorCode, type Call, type Inspector } from './call.ts'

/** Without escapes and further segments, every server reads a path alike. */
const pathPattern = /^\/[\w$.-]+\/[\w$.-]+$/
const namePattern = /^[\w.-]*$/
const sofaServiceHeader = 'sofa_head_target_service'
const groupHeader = 'tri-service-group'
/** Replaces the names of hosts and applications, which are internal to a site. */
const ownName = 'gateway'

const requestRules: Rules = new Map<string, Rule>([
  ...passAll(':method :path :scheme content-type te user-agent sofa_head_serialize_type'),
  ...passAll(`grpc-timeout grpc-encoding grpc-accept-encoding tri-service-version ${groupHeader}`),
  ...passAll(sofaServiceHeader),
  [':authority', () => ownName],
  ['tri-consumer-appname', () => ownName],
  ['tri-header-convert', filterSpellings],
  ['settee-attachments-bin', filterAttachments],
])

const responseRules: Rules = new Map<string, Rule>([
  ...passAll('content-type grpc-encoding grpc-accept-encoding grpc-retry-pushback-ms'),
  ...passAll('grpc-message grpc-status-details-bin'),
  ...passAll('settee-error-bin settee-refused settee-not-executed'),
  [':status', noteUnless('200', 'HTTP_')],
  ['grpc-status', noteUnless('0', 'GRPC_')],
  ['tri-exception-code', noteUnless('0', 'TRIPLE_')],
  ['settee-error', noteCode],
  ['settee-error-code', noteCode],
  ['tri-header-convert', filterSpellings],
])

export const tripleInspector: Inspector<Http2Exchange> = {
  protocol: 'tri',

  readNames(request, call) {
    const { headers } = request
    call.service = request.service
    call.method = request.method
    if (!request.isGrpc || headers[':method'] !== 'POST') throw new Error('it is not a gRPC call')
    if (!pathPattern.test(headers[':path']!)) throw new Error('its path is not /SERVICE/METHOD')
    const { 'tri-service-version': version = '', [groupHeader]: group = '' } = headers
    if (!namePattern.test(String(version)) || !namePattern.test(String(group))) {
      throw new Error('its version or group is repeated or malformed')
    }
    return request
  },

  cleanRequest(request, call, added) {
    const { headers } = request
    // The service of SOFARPC has been read without these two, so no provider may read them.
    if (sofaServiceHeader in headers) {
      request.replace(groupHeader, null)
      request.replace(sofaServiceHeader, request.service)
    }
    for (const name of Object.keys(headers)) {
      const value = String(headers[name])
      const passed = call.allowList!.pass(requestRules, name, value, call)
      if (passed !== value) request.replace(name, passed ?? null)
    }
    if (!(':authority' in headers)) request.replace(':authority', ownName)
    for (let at = 0; at < added.length; at += 2) request.replace(added[at]!, added[at + 1]!)
  },
}

/** Notes a failure in `call`. The lists have names and values in turn. */
export function cleanTripleResponse(call: Call, headers: readonly string[]): string[] {
  const kept: string[] = []
  for (let at = 0; at < headers.length; at += 2) {
    const value = call.allowList!.pass(responseRules, headers[at]!, headers[at + 1]!, call)
    if (value !== undefined) kept.push(headers[at]!, value)
  }
  return kept
}

function noteUnless(success: string, label: string): Rule {
  return (value, call) => {
    if (value !== success) call.errorCode ??= label + String(Number(value))
    return value
  }
}

function noteCode(value: string, call: RuleContext): string {
  call.errorCode = findErrorCode(value) ?? exceptionCode
  return value
}

/** A provider renames headers by this map, so an entry may change only the case of a listed name. */
function filterSpellings(text: string, call: RuleContext): string | undefined {
  const json = filterObject(
    () => decodeURIComponent(text),
    (name, spelling) => spelling.toLowerCase() === name && call.allowList!.isListed(name),
  )
  return json && encodeURIComponent(json)
}

/** Settee's clients send all attachments in one header if they know that the provider is Settee. */
function filterAttachments(text: string, call: RuleContext): string | undefined {
  const json = filterObject(
    () => Buffer.from(text, 'base64').toString(),
    (name, value) => {
      if (name.toLowerCase() === idempotencyKeyName) call.idempotencyKey = value
      return call.allowList!.isListed(name)
    },
  )
  return json && Buffer.from(json).toString('base64')
}

/** Returns undefined if no entry remains, or the text is not a JSON object. */
function filterObject(
  decode: () => string,
  isKept: (name: string, value: string) => boolean,
): string | undefined {
  try {
    const entries = Object.entries(JSON.parse(decode()) as object).filter(
      ([name, value]) => typeof value === 'string' && isKept(name, value),
    )
    return entries.length === 0 ? undefined : JSON.stringify(Object.fromEntries(entries))
  } catch {
    return undefined
  }
}
