/** The request with which one gateway confirms or cancels an action at another, as JSON. */
import { parseSpan, refuseNewerVersion, type Span } from '@settee/kit/internal'
import { nameForms } from '../config/names.ts'
import { gatewayError } from '../errors.ts'
import type { AuditEntry } from '../types.ts'
import { isLinkKey } from './keys.ts'

/** @format */
export const phaseTwoHandler = 'tcc.end'
/** For a try under a former name. @format */
export const renamedHandler = 'tcc.endRenamed'

/** It has no arguments of the try, so a site cannot cancel more than it has reserved. @format */
export interface PhaseTwoRequest {
  readonly phase: 'confirm' | 'cancel'
  readonly service: string
  /** The try method. The far gateway looks up confirm and cancel in its own file. */
  readonly method: string
  readonly key: string
  /** The service that has called the try, or `anonymous`. */
  readonly caller: string
  /** Only its position in the trace crosses, and none of its baggage. */
  readonly span: Span | undefined
  /** The name of the requesting site at the try. */
  readonly from: string
  /** Whether `from` is only the oldest name known, because release 0.2.0 has made the try. */
  readonly isGuess: boolean
}

/** A request without the names of the try. */
export type PhaseTwoCall = Omit<PhaseTwoRequest, 'from' | 'isGuess'>

const version = 1
const maxBytes = 4096

export function encodePhaseTwo({ span, ...fields }: PhaseTwoRequest): Buffer {
  const trace = span && `tcid=${span.traceId}&spid=${span.id}&sample=${span.isSampled}`
  return Buffer.from(JSON.stringify({ version, ...fields, trace }))
}

/** @throws SETTEE_GATEWAY_BAD_MESSAGE, SETTEE_FORMAT_NEWER. */
export function decodePhaseTwo(body: Buffer): PhaseTwoRequest {
  const fields = parseObject(body)
  refuseNewerVersion('the confirm or cancel', Number(fields['version']), version)
  const { phase, service, method, key, caller, trace, from, isGuess } = fields
  const isValid =
    (phase === 'confirm' || phase === 'cancel') &&
    isLinkKey(key) &&
    isName(service) &&
    isName(method) &&
    isName(caller) &&
    typeof from === 'string' &&
    nameForms.site.pattern.test(from)
  if (!isValid) {
    throw gatewayError('SETTEE_GATEWAY_BAD_MESSAGE', 'the confirm or cancel is malformed')
  }
  const hasTrace = typeof trace === 'string' && /^tcid=[^&]+&spid=[^&]+&sample=\w+$/.test(trace)
  const span = hasTrace ? parseSpan(trace) : undefined
  return { phase, service, method, key, caller, span, from, isGuess: isGuess === true }
}

export function toAuditEntry(
  { phase, service, method, key, caller, span }: PhaseTwoCall,
  fields: Pick<AuditEntry, 'direction' | 'site' | 'outcome' | 'code' | 'durationMs'>,
): AuditEntry {
  const traceId = span?.traceId ?? ''
  return { kind: phase, caller, resource: service, method, traceId, detail: key, ...fields }
}

function isName(value: unknown): value is string {
  return typeof value === 'string' && /^[^\s\p{C}]{1,512}$/u.test(value)
}

function parseObject(body: Buffer): Readonly<Record<string, unknown>> {
  try {
    return body.length > maxBytes ? {} : (Object(JSON.parse(body.toString())) as never)
  } catch {
    return {}
  }
}
