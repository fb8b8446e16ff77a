/**
 * Reads and writes baggage in HTTP and gRPC headers. The request's baggage, which includes the
 * business key, is sent as
 *
 *     baggage                user=ada,business-key=order-42   W3C, https://www.w3.org/TR/baggage/
 *     rpc_req_baggage.user   ada                              SOFARPC
 *
 * SOFATracer has separate baggage that belongs to a span. Its system entries begin with `_sys_`:
 *
 *     new_rpc_trace_context  …&_sys_mark=T&user=ada&          SOFARPC over REST
 *     tri-trace-biz-baggage  user=ada&                        and tri-trace-sys-baggage: over gRPC
 *     baggage-user           ada                              and baggage-sys-mark: its HTTP plugins
 *
 * Entries that a header cannot hold are omitted, so that baggage never makes a request fail.
 */

/** Headers by lower-case name, as Node provides them. */
export type TraceHeaders = Readonly<Record<string, string | readonly string[] | undefined>>

export type Entry = readonly [name: string, value: string]

/**
 * Limits in characters, for W3C baggage and for each SOFA format. They are low because baggage is
 * sent in several formats, and Tomcat and gRPC refuse a request whose headers exceed 8 KiB in
 * total. SOFATracer itself has the same limit as `maxSofaLength`.
 */
const maxW3cLength = 2048
const maxSofaLength = 1024
/** The bytes that HTTP/2 counts for a header in addition to its name and value. */
const headerOverhead = 32
const maxEntries = 64

const requestPrefix = 'rpc_req_baggage.'
const systemPrefix = '_sys_'
const printable = /^[ -~]*$/
const token = /^[\w!#$%&'*+.^`|~-]+$/

/** Returns a header's value, or '' if it is absent. Repeated headers are joined with commas. */
export function headerText(headers: TraceHeaders, name: string): string {
  const value = headers[name]
  if (!value) return ''
  return (typeof value === 'string' ? value : value.join(',')).trim()
}

/**
 * Reads the baggage of a request. An entry of `spanEntries` is included unless the headers contain
 * an entry with the same name.
 */
export function readBaggage(headers: TraceHeaders, spanEntries: readonly Entry[]): Entry[] {
  if (spanEntries.length === 0 && !mayHaveBaggage(headers)) return []
  const members = split(headerText(headers, 'baggage'), ',')
    // Properties after a semicolon have no meaning yet, and are dropped.
    .map(([name, value]): Entry => [name.trim(), decode(value.split(';', 1)[0]!.trim())])
    .filter(([name]) => token.test(name))
  const entries = merge(members, readPrefixedHeaders(headers, requestPrefix), spanEntries)
  // The business key appears in every log line, where a line break could forge another line.
  const safeEntries = entries.filter(([, value]) => !/\p{Cc}/u.test(value))
  return limitEntries(safeEntries, maxW3cLength)
}

/** The headers for the baggage of a request. */
export function writeBaggage(entries: readonly Entry[]): Entry[] {
  const encoded = entries
    .filter(([name]) => token.test(name))
    .map(([name, value]): Entry => [name, encode(value)])
  const members = limitEntries(encoded, maxW3cLength).map((entry) => `${entry[0]}=${entry[1]}`)
  const sofaHeaders = asHeaders(entries.map(([name, value]) => [requestPrefix + name, value]))
  return [['baggage', members.join(',')], ...sofaHeaders]
}

/** Parses `Span.baggage`. */
export function parseSpanBaggage(text: string): Entry[] {
  if (text === '') return []
  return split(text, '&').map(([name, value]) => [unescape(name), unescape(value)])
}

/** Formats entries for `Span.baggage`. */
export function formatSpanBaggage(entries: readonly Entry[]): string {
  let text = ''
  for (const entry of entries) text += `${escape(entry[0])}=${escape(entry[1])}&`
  return text
}

/** Reads SOFATracer's baggage in all its formats. Entries of `priorEntries` take precedence. */
export function readSpanBaggage(headers: TraceHeaders, priorEntries: readonly Entry[]): Entry[] {
  if (priorEntries.length === 0 && !mayHaveBaggage(headers)) return []
  const systemEntries = parseSpanBaggage(headerText(headers, 'tri-trace-sys-baggage'))
  const entries = merge(
    priorEntries,
    systemEntries.map(([name, value]) => [systemPrefix + name, value]),
    parseSpanBaggage(headerText(headers, 'tri-trace-biz-baggage')),
    readPrefixedHeaders(headers, 'baggage-').map(([name, value]) => [
      name.replace(/^sys-/, systemPrefix),
      // Java encodes a space as `+`, as in forms.
      unescape(decode(value.replaceAll('+', ' '))),
    ]),
  )
  // SOFATracer applies its limit separately to system and business entries.
  return limitEntries(entries, 2 * maxSofaLength, spanLength)
}

/** Returns the entries that fit into one header without encoding, as SOFARPC sends them. */
export function selectPrintableEntries(entries: readonly Entry[]): Entry[] {
  const printableEntries = entries.filter(
    (entry) => printable.test(entry[0]) && printable.test(entry[1]),
  )
  return limitEntries(printableEntries, maxSofaLength, spanLength)
}

/** The headers for SOFATracer's baggage in SOFARPC over gRPC. */
export function writeTripleBaggage(entries: readonly Entry[]): Entry[] {
  const systemEntries: Entry[] = []
  const businessEntries: Entry[] = []
  for (const [name, value] of selectPrintableEntries(entries)) {
    if (name.startsWith(systemPrefix)) systemEntries.push([name.slice(systemPrefix.length), value])
    else businessEntries.push([name, value])
  }
  return [
    ['tri-trace-sys-baggage', formatSpanBaggage(systemEntries)],
    ['tri-trace-biz-baggage', formatSpanBaggage(businessEntries)],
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

/**
 * Merges lists of entries. If several lists contain a name, the earliest list wins. Names are
 * compared case-insensitively, because header names do not preserve case.
 */
export function merge(...lists: readonly (readonly Entry[])[]): Entry[] {
  return lists.reduce<Entry[]>((priorEntries, list) => {
    if (list.length === 0) return priorEntries
    if (priorEntries.length === 0) return list.slice()
    const names = new Set(priorEntries.map(([name]) => name.toLowerCase()))
    return priorEntries.concat(list.filter(([name]) => !names.has(name.toLowerCase())))
  }, [])
}

/** Most requests have no baggage. Each header that this file reads has the word in its name. */
function mayHaveBaggage(headers: TraceHeaders): boolean {
  return Object.keys(headers).some((name) => name.includes('baggage'))
}

function asHeaders(entries: readonly Entry[]): Entry[] {
  const validEntries = entries
    .filter(([name, value]) => /^[\w.-]+(?<!-bin)$/i.test(name) && printable.test(value))
    .map(([name, value]): Entry => [name.toLowerCase(), value.trim()])
  return limitEntries(
    validEntries,
    maxSofaLength,
    (entry) => entry[0].length + entry[1].length + headerOverhead,
  )
}

/**
 * Keeps whole entries up to a total of `maxLength`. An entry that does not fit is skipped, and
 * later entries are still kept if they fit.
 */
function limitEntries(
  entries: readonly Entry[],
  maxLength: number,
  lengthOf = (entry: Entry): number => entry[0].length + entry[1].length + 2,
): Entry[] {
  let remainingLength = maxLength
  return entries.slice(0, maxEntries).filter((entry) => {
    const length = lengthOf(entry)
    if (length > remainingLength) return false
    remainingLength -= length
    return true
  })
}

function spanLength(entry: Entry): number {
  return escape(entry[0]).length + escape(entry[1]).length + 2
}

function readPrefixedHeaders(headers: TraceHeaders, prefix: string): Entry[] {
  return Object.keys(headers)
    .filter((name) => name.startsWith(prefix) && name !== prefix)
    .map((name) => [name.slice(prefix.length), headerText(headers, name)])
}

function split(text: string, separator: string): Entry[] {
  const entries: Entry[] = []
  for (let start = 0, count = 0; start < text.length && count < maxEntries; count++) {
    const end = text.indexOf(separator, start)
    const field = end < 0 ? text.slice(start) : text.slice(start, end)
    const nameEnd = field.indexOf('=')
    if (nameEnd > 0) entries.push([field.slice(0, nameEnd), field.slice(nameEnd + 1)])
    start += field.length + 1
  }
  return entries
}

function escape(text: string): string {
  return /[%&=]/.test(text) ? text.replace(/[%&=]/g, encodeURIComponent) : text
}

function unescape(text: string): string {
  if (!text.includes('%')) return text
  return text.replace(/%(?:25|26|3D)/gi, decodeURIComponent)
}

function encode(text: string): string {
  return encodeURIComponent(text.toWellFormed())
}

/** Invalid UTF-8 becomes U+FFFD, as W3C requires. */
function decode(text: string): string {
  if (!text.includes('%')) return text
  return text.replace(/(?:%[\da-f]{2})+/gi, (escapes) => {
    const bytes = Uint8Array.from(escapes.slice(1).split('%'), (hex) => Number.parseInt(hex, 16))
    return new TextDecoder().decode(bytes)
  })
}
