/** Decides which headers, attachments and baggage entries cross to and from one site. */
import { idempotencyKeyName, remember } from '@settee/kit/internal'
import type { SiteConfig } from '../config/model.ts'
import { isReservedHeader } from '../config/names.ts'

/** What the rules read of a `Call`, and where they note what they have seen. */
export interface RuleContext {
  readonly method: string
  readonly allowList: AllowList | undefined
  traceId: string
  xid: string
  errorCode: string | undefined
  idempotencyKey: string
  hasLostKey: boolean
}

/** `true` passes any value. A function returns the value that passes, or undefined. */
export type Rule = true | ((value: string, call: RuleContext) => string | undefined)
/** The headers that a protocol needs, by their exact names. */
export type Rules = ReadonlyMap<string, Rule>

const xidPattern = /^tx[_-]xid$/
const baggagePattern = /^rpc_re(?:q|sp)_baggage\.(.+)$/s
/** Routing tags belong to one site, also if its file lists them. */
const routingPattern = /^routing-tag/
/** It has no room for an xid, which contains colons. */
const idPattern = /^[\w.-]{0,320}$/
const spanPattern = /^tcid=([\w-]{1,64})&spid=[\d.]+&pspid=[\w.]*&sample=\w+&$/
const spanFieldPattern = /^(?:tcid|p?spid|sample)=[\w.-]*$/

const maxOtherRules = 256
const maxKeptNameLength = 100

const passId: Rule = (value) => (idPattern.test(value) ? value : undefined)

const passTraceId: Rule = (value, call) => {
  if (!idPattern.test(value)) return undefined
  call.traceId = value.slice(0, 64)
  return value
}

/** SOFATracer's id takes precedence, as it does in a provider. */
const passTraceParent: Rule = (value, call) => {
  if (!idPattern.test(value)) return undefined
  call.traceId ||= value.slice(3, 35)
  return value
}

const removeXid: Rule = (value, call) => void (call.xid ||= value.split(',', 1)[0]!)

const passKey: Rule = (value, call) => (call.idempotencyKey = value)

const removeKeyHeader: Rule = (value, call) => void (call.idempotencyKey = value)

const removeKey: Rule = (value, call) => {
  call.idempotencyKey = value
  call.hasLostKey = true
  return undefined
}

const noRules: Rules = new Map()

export function passAll(names: string): [string, Rule][] {
  return names.split(' ').map((name) => [name, true])
}

export class AllowList {
  /** Both are in lower case, because gRPC does not keep the case of a name. */
  readonly #headers: ReadonlySet<string>
  readonly #baggage: ReadonlySet<string>
  readonly #traceRules: Rules
  /** The decisions about recent other names; false for a header that is removed. */
  readonly #otherRules = new Map<string, Rule | false>()

  constructor({ headers, baggage }: Pick<SiteConfig, 'headers' | 'baggage'>) {
    this.#headers = toAllowedSet(headers)
    this.#baggage = toAllowedSet(baggage)
    const each = (names: string, rule: Rule) =>
      names.split(' ').map((name) => [name, rule] as const)
    const sofa = 'rpc_trace_context'
    this.#traceRules = new Map([
      ['traceparent', passTraceParent],
      ['baggage', (value, call) => this.#filter(value, ',', call).join(',').trim() || undefined],
      ...each(`sofa-traceid tri-trace-traceid ${sofa}.sofaTraceId`, passTraceId),
      ...each(`sofa-rpcid tri-trace-rpcid tri-trace-samp ${sofa}.sofaRpcId ${sofa}.samp`, passId),
      ...each('b3 x-b3-traceid x-b3-spanid x-b3-parentspanid x-b3-sampled x-b3-flags', passId),
      ...each('new_rpc_trace_context dubbo.rpc.sofa.tracer', this.#filterSpan),
      ...each(`tri-trace-biz-baggage ${sofa}.sofaPenAttrs`, this.#filterSpanBaggage),
      ...each(`tri-trace-sys-baggage ${sofa}.sysPenAttrs`, this.#filterSpanBaggage),
    ])
  }

  /** Returns undefined for a header that is removed. */
  ruleOf(protocolRules: Rules, name: string): Rule | undefined {
    const rule = protocolRules.get(name) ?? this.#traceRules.get(name)
    if (rule !== undefined) return rule
    let known = this.#otherRules.get(name)
    if (known !== undefined) return known || undefined
    known = this.#findOtherRule(name) ?? false
    if (name.length <= maxKeptNameLength) remember(this.#otherRules, maxOtherRules, name, known)
    return known || undefined
  }

  #findOtherRule(name: string): Rule | undefined {
    const lowerName = name.toLowerCase()
    if (xidPattern.test(lowerName)) return removeXid
    const key = baggagePattern.exec(lowerName)?.[1]
    if (key === idempotencyKeyName) return this.#baggage.has(key) ? passKey : removeKey
    if (lowerName === idempotencyKeyName)
      return this.#headers.has(lowerName) ? passKey : removeKeyHeader
    return (key === undefined ? this.#headers.has(lowerName) : this.#baggage.has(key)) || undefined
  }

  /** Whether the file lists a header, so that it passes with any value. */
  isListed(name: string): boolean {
    const rule = this.ruleOf(noRules, name)
    return rule === true || rule === passKey
  }

  /** Returns the value that passes, or undefined. */
  pass(protocolRules: Rules, name: string, value: string, call: RuleContext): string | undefined {
    const rule = this.ruleOf(protocolRules, name)
    return rule === true ? value : rule?.(value, call)
  }

  #filter(text: string, separator: string, call: RuleContext, alsoKept?: RegExp): string[] {
    return text.split(separator).filter((entry) => {
      const name = entry.slice(0, Math.max(entry.indexOf('='), 0))
      const key = name.trim().toLowerCase()
      if (key === idempotencyKeyName)
        call.idempotencyKey = decodeEntry(entry.slice(name.length + 1))
      if (alsoKept?.test(entry) === true || this.#baggage.has(key)) return true
      if (key === idempotencyKeyName) call.hasLostKey = true
      return false
    })
  }

  readonly #filterSpanBaggage = (text: string, call: RuleContext): string =>
    text && [...this.#filter(text, '&', call), ''].join('&')

  readonly #filterSpan = (text: string, call: RuleContext): string => {
    const plainTraceId = spanPattern.exec(text)?.[1]
    if (plainTraceId !== undefined) return ((call.traceId = plainTraceId), text)
    const span = [...this.#filter(text, '&', call, spanFieldPattern), ''].join('&')
    call.traceId = /(?:^|&)tcid=([\w-]{1,64})/.exec(span)?.[1] ?? call.traceId
    return span
  }
}

/** Baggage is percent-encoded in a list, and plain in a header of its own. */
function decodeEntry(text: string): string {
  try {
    return decodeURIComponent(text.trim())
  } catch {
    return text
  }
}

function toAllowedSet(names: readonly string[]): Set<string> {
  const lowerNames = names.map((name) => name.toLowerCase())
  return new Set(lowerNames.filter((name) => !isReservedHeader(name) && !routingPattern.test(name)))
}
