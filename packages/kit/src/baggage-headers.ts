/**
 * Baggage as HTTP and gRPC carry it. That of the request, with the business key, travels as
 *
 *     baggage                user=ada,business-key=order-42   W3C, https://www.w3.org/TR/baggage/
 *     rpc_req_baggage.user   ada                              SOFARPC
 *
 * SOFATracer has baggage of its own, which belongs to a span; that of the system begins with `_sys_`:
 *
 *     new_rpc_trace_context  …&_sys_mark=T&user=ada&          SOFARPC over REST
 *     tri-trace-biz-baggage  user=ada&                        and tri-trace-sys-baggage: over gRPC
 *     baggage-user           ada                              and baggage-sys-mark: its HTTP plugins
 *
 * What a header cannot hold is left out: no request may fail for its baggage.
 */

/** By their names in small letters, as Node has them. */
export type TraceHeaders = Readonly<Record<string, string | readonly string[] | undefined>>

export type Entry = readonly [name: string, value: string]

/**
 * In characters. It is sent in several dialects, and Tomcat and gRPC refuse a request whose headers
 * have more than 8 KiB together. The second is SOFATracer's own limit.
 */
const maxW3cLength = 2048
const maxSofaLength = 1024
/** What HTTP/2 counts for a header beside its name and value. */
const headerOverhead = 32
const maxEntries = 64

const requestPrefix = 'rpc_req_baggage.'
const systemPrefix = '_sys_'
const printable = /^[ -~]*$/
const token = /^[\w!#$%&'*+.^`|~-]+$/

/** Empty when there is none. Several headers of one name are one with commas, for HTTP. */
export function headerText(headers: TraceHeaders, name: string): string {
  const value = headers[name]
  return (typeof value === 'string' ? value : (value ?? []).join(',')).trim()
}

/** The baggage of a request; `inSpan` is what counts where no header says it. */
export function readBaggage(headers: TraceHeaders, inSpan: readonly Entry[]): Entry[] {
  const members = split(headerText(headers, 'baggage'), ',')
    // Behind a semicolon are properties, which have no meaning yet.
    .map(([name, value]): Entry => [name.trim(), decode(value.split(';', 1)[0]!.trim())])
    .filter(([name]) => token.test(name))
  const entries = merge(members, withPrefix(headers, requestPrefix), inSpan)
  // The business key stands in each line of the log, where a line break would forge another.
  const harmless = entries.filter(([, value]) => !/\p{Cc}/u.test(value))
  return fit(harmless, maxW3cLength)
}

/** The headers for the baggage of a request. */
export function writeBaggage(entries: readonly Entry[]): Entry[] {
  const encoded = entries
    .filter(([name]) => token.test(name))
    .map(([name, value]): Entry => [name, encode(value)])
  const members = fit(encoded, maxW3cLength).map((entry) => entry.join('='))
  const each = asHeaders(entries.map(([name, value]) => [requestPrefix + name, value]))
  return [['baggage', members.join(',')], ...each]
}

/** The entries of `Span.baggage`. */
export function parseSpanBaggage(text: string): Entry[] {
  return split(text, '&').map(([name, value]) => [unescape(name), unescape(value)])
}

/** The text for `Span.baggage`. */
export function formatSpanBaggage(entries: readonly Entry[]): string {
  return entries.map(([name, value]) => `${escape(name)}=${escape(value)}&`).join('')
}

/** SOFATracer's baggage of all its dialects; `known` goes first. */
export function readSpanBaggage(headers: TraceHeaders, known: readonly Entry[]): Entry[] {
  const system = parseSpanBaggage(headerText(headers, 'tri-trace-sys-baggage'))
  const entries = merge(
    known,
    system.map(([name, value]) => [systemPrefix + name, value]),
    parseSpanBaggage(headerText(headers, 'tri-trace-biz-baggage')),
    withPrefix(headers, 'baggage-').map(([name, value]) => [
      name.replace(/^sys-/, systemPrefix),
      // Java writes a space as forms do.
      unescape(decode(value.replaceAll('+', ' '))),
    ]),
  )
  // It allows so much for the system, and again for the business.
  return fit(entries, 2 * maxSofaLength, spanLength)
}

/** Those that can stand in one header without an encoding, as SOFARPC sends them. */
export function plainEntries(entries: readonly Entry[]): Entry[] {
  const plain = entries.filter((entry) => printable.test(entry.join('')))
  return fit(plain, maxSofaLength, spanLength)
}

/** The headers for SOFATracer's baggage in SOFARPC over gRPC. */
export function writeTripleBaggage(entries: readonly Entry[]): Entry[] {
  const system: Entry[] = []
  const business: Entry[] = []
  for (const [name, value] of plainEntries(entries)) {
    if (name.startsWith(systemPrefix)) system.push([name.slice(systemPrefix.length), value])
    else business.push([name, value])
  }
  return [
    ['tri-trace-sys-baggage', formatSpanBaggage(system)],
    ['tri-trace-biz-baggage', formatSpanBaggage(business)],
  ]
}

/** The headers for SOFATracer's baggage in its plugins for HTTP. */
export function writePluginBaggage(entries: readonly Entry[]): Entry[] {
  return asHeaders(
    entries.map(([name, value]) => [
      `baggage-${name.replace(/^_sys_/, 'sys-')}`,
      encode(escape(value)),
    ]),
  )
}

/** Of a name the earlier list counts, whatever its case: names of headers have lost theirs. */
export function merge(...lists: readonly (readonly Entry[])[]): Entry[] {
  return lists.reduce<Entry[]>((known, list) => {
    const names = new Set(known.map(([name]) => name.toLowerCase()))
    return known.concat(list.filter(([name]) => !names.has(name.toLowerCase())))
  }, [])
}

function asHeaders(entries: readonly Entry[]): Entry[] {
  const legal = entries
    .filter(([name, value]) => /^[\w.-]+(?<!-bin)$/i.test(name) && printable.test(value))
    .map(([name, value]): Entry => [name.toLowerCase(), value.trim()])
  return fit(legal, maxSofaLength, (entry) => entry.join('').length + headerOverhead)
}

/** Whole entries only; one that is too long takes no other with it. */
function fit(
  entries: readonly Entry[],
  maxLength: number,
  lengthOf = (entry: Entry): number => entry.join('=').length + 1,
): Entry[] {
  let left = maxLength
  return entries.slice(0, maxEntries).filter((entry) => {
    const length = lengthOf(entry)
    if (length > left) return false
    left -= length
    return true
  })
}

function spanLength(entry: Entry): number {
  return formatSpanBaggage([entry]).length
}

function withPrefix(headers: TraceHeaders, prefix: string): Entry[] {
  return Object.keys(headers)
    .filter((name) => name.startsWith(prefix) && name !== prefix)
    .map((name) => [name.slice(prefix.length), headerText(headers, name)])
}

function split(text: string, separator: string): Entry[] {
  return text.split(separator, maxEntries).flatMap((field): Entry[] => {
    const nameEnd = field.indexOf('=')
    return nameEnd < 1 ? [] : [[field.slice(0, nameEnd), field.slice(nameEnd + 1)]]
  })
}

function escape(text: string): string {
  return text.replace(/[%&=]/g, encodeURIComponent)
}

function unescape(text: string): string {
  return text.replace(/%(?:25|26|3D)/gi, decodeURIComponent)
}

function encode(text: string): string {
  return encodeURIComponent(text.toWellFormed())
}

/** What is no UTF-8 becomes U+FFFD, as W3C asks. */
function decode(text: string): string {
  return text.replace(/(?:%[\da-f]{2})+/gi, (escapes) => {
    const bytes = Uint8Array.from(escapes.slice(1).split('%'), (hex) => Number.parseInt(hex, 16))
    return new TextDecoder().decode(bytes)
  })
}
