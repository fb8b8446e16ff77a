/** The forms of the names in a gateway's file and in an offer. */
import type { ServiceProtocol } from './model.ts'

export const serviceProtocols: readonly ServiceProtocol[] = ['bolt', 'dubbo', 'tri']

export const nameForms = {
  /** It is a label of the TLS server name. */
  site: {
    pattern: /^[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?$/,
    rule: 'at most 63 lower-case letters, digits and hyphens, such as "bank"',
  },
  service: {
    pattern: /^(?=.{1,250}$)[\w$][\w$.-]*(?::[\w.-]+|:[\w.-]*:[\w.-]+)?$/,
    rule: 'the form interface[:version[:group]], such as "com.bank.Account:1.0"',
  },
  method: {
    pattern: /^[\w$.-]{1,200}$/,
    rule: 'at most 200 letters, digits and the signs _ $ . -',
  },
  topic: {
    pattern: /^[\w.%|-]{1,127}$/,
    rule: 'at most 127 letters, digits and the signs _ - . % |; a dot counts as three',
  },
  header: { pattern: /^[\w.-]{1,100}$/, rule: 'at most 100 letters, digits and the signs _ . -' },
} as const

export type NameKind = keyof typeof nameForms

/** The headers and baggage keys that Settee, Seata or the rpc protocols interpret. */
const reservedPattern =
  /^(settee[-_.]|sofa_|rpc_(req|resp)_baggage|rpc_trace_context|new_rpc_trace|grpc-|tri-|dubbo[._-]|seata[-_.])|^((tx[-_])?(xid|branch[-_]?type|lock)|baggage|traceparent|tracestate|authorization|token|host|te|content-(type|length)|path|interface|version|group|generic|service|timeout)$/i

export function isReservedHeader(name: string): boolean {
  return reservedPattern.test(name)
}

/** Returns the same text for the spellings of one service, such as `a.B` and `a.B:1.0`. */
export function serviceKeyOf(name: string): string {
  const [interfaceName, version, group = ''] = name.split(':')
  return `${interfaceName}:${version || '1.0'}:${group}`
}
