/**
 * The metadata of a gRPC call, besides the trace headers of kit:
 *
 *     tx_xid, tx_branch_type    the global transaction, as Seata's interceptors send it
 *     tri-service-version       the contract's version, and tri-service-group its uniqueId (Triple)
 *     dubbo.tag                 the routing tag, and dubbo.force.tag if it is strict (Triple)
 *     tri-header-convert        the original spelling of attachment names with capitals (Triple)
 *     settee-attachments-bin    all attachments as JSON, for a provider that is known to be Settee
 */
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http2'
import { formatTimeout } from '@settee/grpc/internal/timeout'
import {
  callerProofHeader,
  forwardedCallerHeader,
  headerText,
  readTrace,
  servedRequest,
  serviceIdOf,
  writeTrace,
} from '@settee/kit/internal'
import { proofContractHeader } from '@settee/wire/internal'
import { omitCallerHeaders, type Attachments } from '../attachments.ts'
import type { CallContext, CalledMethod } from '../client/transport.ts'
import { badOption } from '../errors.ts'
import { readDubboTag, writeDubboTag } from '../routing/tag.ts'
import { joinTransaction, type ArrivingContext } from '../server/server-call.ts'

export const setteeUserAgent = 'settee'
export const sofaServiceHeader = 'sofa_head_target_service'
const attachmentsHeader = 'settee-attachments-bin'
export const spellingHeader = 'tri-header-convert'
/** The names that HTTP/2, gRPC, Triple and Settee use. The key of a TCC action is for its handler. */
const protocolNames =
  /^(?::|grpc-|settee-(?!action-key$)|tri-(?:service|header|consumer)-|(?:content-type|content-length|te|host|user-agent|connection|upgrade|keep-alive|transfer-encoding)$)/
/** Node closes a connection on which a block of headers exceeds 64 KiB. */
const maxAttachmentsLength = 32 * 1024

/** @throws SETTEE_RPC_BAD_OPTION for an attachment that metadata cannot carry. */
export function writeMetadata(
  { application, contract }: CalledMethod,
  context: CallContext,
  isSettee: boolean,
  proof?: string,
): OutgoingHttpHeaders {
  const { interfaceName, version, uniqueId } = serviceIdOf(contract)
  const { xid, tccTryXid, attachments } = context
  return {
    ...(attachments !== undefined && writeAttachments(attachments, isSettee)),
    ...writeTrace(context, 'grpc'),
    ...writeDubboTag(context),
    ...(xid !== undefined && { tx_xid: xid, tx_branch_type: tccTryXid === xid ? 'TCC' : 'AT' }),
    ...(version !== undefined && { 'tri-service-version': encodeURI(version) }),
    ...(uniqueId !== undefined && { 'tri-service-group': encodeURI(uniqueId) }),
    ...(proof !== undefined && {
      [callerProofHeader]: proof,
      [proofContractHeader]: encodeURI(interfaceName),
    }),
    'tri-consumer-appname': encodeURI(application),
    'user-agent': setteeUserAgent,
  }
}

/** @param remainingMs Infinity for a call without a deadline. */
export function writeTimeout(remainingMs: number): OutgoingHttpHeaders {
  return remainingMs === Infinity ? {} : { 'grpc-timeout': formatTimeout(remainingMs) }
}

function writeAttachments(attachments: Attachments, isSettee: boolean): OutgoingHttpHeaders {
  if (forwardedCallerHeader in attachments) {
    // A server reads the caller from a header of its own, before it decodes any attachment.
    const { [forwardedCallerHeader]: caller, ...others } = attachments
    return { ...writeAttachments(others, isSettee), [forwardedCallerHeader]: caller }
  }
  const json = Buffer.from(JSON.stringify(attachments))
  if (json.length > maxAttachmentsLength) {
    throw badOption(
      `the attachments have ${json.length} bytes; the limit is ${maxAttachmentsLength}`,
    )
  }
  if (isSettee) return { [attachmentsHeader]: json.toString('base64') }
  const headers = new Map<string, string>()
  const spellings: [string, string][] = []
  for (const [name, value] of Object.entries(attachments)) {
    const header = name.toLowerCase()
    const problem = headers.has(header)
      ? 'differs from another name only in case'
      : findProblem(header, value)
    if (problem !== undefined) throw badOption(`the attachment ${JSON.stringify(name)} ${problem}`)
    headers.set(header, value)
    if (header !== name) spellings.push([header, name])
  }
  if (spellings.length > 0)
    headers.set(spellingHeader, encodeURIComponent(JSON.stringify(Object.fromEntries(spellings))))
  return Object.fromEntries(headers)
}

function findProblem(header: string, value: string): string | undefined {
  if (protocolNames.test(header)) return 'is set by the protocol; choose another name'
  if (!/^[\w.-]+$/.test(header))
    return 'is no valid name in gRPC; use only letters, digits, "_", "-" and "."'
  if (header.endsWith('-bin'))
    return /^[\d+/A-Za-z]*={0,2}$/.test(value)
      ? undefined
      : 'ends with "-bin", so it must be Base64'
  if (/^[ -~]*$/.test(value) && value.trim() === value) return undefined
  return 'must be printable ASCII without outer spaces in gRPC; send other values in Base64, under a name that ends with "-bin"'
}

/** Returns the context in which the caller made the call. */
export function readContext(headers: IncomingHttpHeaders, deadlineMs: number): ArrivingContext {
  // If the header has several values, the first is used.
  const [xid = ''] = headerText(headers, 'tx_xid').split(',', 1)
  const context: ArrivingContext = {
    ...readTrace(headers),
    ...(deadlineMs !== Infinity && { deadlineMs }),
    [servedRequest]: {},
  }
  if (xid !== '') joinTransaction(context, xid, headerText(headers, 'tx_branch_type'))
  return readDubboTag(context, headers)
}

/** Returns the version and the uniqueId that the caller asks for; empty if it names none. */
export function readServiceChoice(headers: IncomingHttpHeaders): [string, string] {
  const read = (name: string): string => decodeText(headerText(headers, name))
  if (isFromSofaRpc(headers)) return ['', read('tri-service-version')]
  return [read('tri-service-version'), read('tri-service-group')]
}

export function isFromSofaRpc(headers: IncomingHttpHeaders): boolean {
  return headers[sofaServiceHeader] !== undefined
}

/** Never throws. The value of a name that ends with `-bin` is Base64. */
export function readAttachments(headers: IncomingHttpHeaders): Attachments {
  const attachments = Object.create(null) as Record<string, string>
  const spellings = parseStrings(decodeText(headerText(headers, spellingHeader)))
  for (const name of Object.keys(headers)) {
    if (!protocolNames.test(name))
      attachments[spellings.get(name) ?? name] = headerText(headers, name)
  }
  const json = Buffer.from(headerText(headers, attachmentsHeader), 'base64').toString()
  for (const [name, value] of parseStrings(json)) attachments[name] = value
  return omitCallerHeaders(Object.entries(attachments))
}

function parseStrings(json: string): ReadonlyMap<string, string> {
  try {
    const entries = json === '' ? [] : Object.entries(JSON.parse(json) as object)
    return new Map(entries.map(([name, value]) => [name, String(value)]))
  } catch {
    return new Map()
  }
}

export function decodeText(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
