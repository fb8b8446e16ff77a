/** Converts the headers that `node:http2` has received into the forms in which it sends them. */
import { sensitiveHeaders, type IncomingHttpHeaders } from 'node:http2'

/** Names and values in turn, so that repeated headers stay separate and in order. */
export type RawHeaders = string[]

/** Node ends a response with one of these statuses at once. */
const bodilessStatuses = new Set([204, 205, 304])

/** Returns `raw` for Node's methods, whose types lack it. Secrets stay out of the HPACK table. */
export function toSendable(raw: RawHeaders, parsed: IncomingHttpHeaders): never {
  // Node invents an `:authority` unless the list has this property.
  if (parsed.host !== undefined) Object.assign(raw, { host: parsed.host })
  return markSecrets(raw, parsed) as never
}

/** Like {@link toSendable}, for the head of a response. It may change `raw`. */
export function toResponseHead(raw: RawHeaders, parsed: IncomingHttpHeaders): never {
  cleanConnectionHeaders(raw, parsed)
  const statusAt = raw.indexOf(':status') + 1
  const status = Number(raw[statusAt])
  if (status > 599 || bodilessStatuses.has(status)) {
    // Node checks the number and sends the text. It would refuse or end this response.
    raw[statusAt] = { valueOf: () => 200, toString: () => `${status}` } as never
  }
  return toSendable(raw, parsed)
}

/** Node accepts `http2-settings` and `te: Trailers`, but refuses to send them. */
export function cleanConnectionHeaders(raw: RawHeaders, parsed: IncomingHttpHeaders): void {
  if ('http2-settings' in parsed) {
    replaceHeader(raw, 'http2-settings', null)
    delete parsed['http2-settings']
  }
  if ((parsed['te'] ?? 'trailers') === 'trailers') return
  for (let at = 0; at < raw.length; at += 2) if (raw[at] === 'te') raw[at + 1] = 'trailers'
}

function markSecrets<Headers extends object>(headers: Headers, parsed: object): Headers {
  const names = (parsed as Record<symbol, string[] | undefined>)[sensitiveHeaders]
  return names?.length ? Object.assign(headers, { [sensitiveHeaders]: names }) : headers
}

/** Removes the spaces and tabs around each value, so that routes and servers read it alike. */
export function trimValues(raw: RawHeaders, parsed: IncomingHttpHeaders): void {
  for (let at = 1; at < raw.length; at += 2) {
    const value = raw[at]!
    let start = 0
    let end = value.length
    while (start < end && value.charCodeAt(start) <= 32) start++
    while (start < end && value.charCodeAt(end - 1) <= 32) end--
    if (end - start === value.length) continue
    raw[at] = value.slice(start, end)
    const name = raw[at - 1]!
    if (parsed[name] === value) parsed[name] = raw[at]
    // Node has joined several values, or kept only the first.
    else if (typeof parsed[name] === 'string') parsed[name] = parsed[name].trim()
  }
}

/** Removes all headers of that name, and adds one unless `value` is null. */
export function replaceHeader(raw: RawHeaders, name: string, value: string | null): void {
  for (let at = raw.length - 2; at >= 0; at -= 2) if (raw[at] === name) raw.splice(at, 2)
  if (value !== null) raw.push(name, value)
}

/** Node takes trailers and interim heads only as an object, and has joined repeated names in `parsed`. */
export function toTrailers(raw: RawHeaders, parsed: IncomingHttpHeaders): IncomingHttpHeaders {
  if (raw.length === 2 || 2 * Object.keys(parsed).length === raw.length) return parsed
  return markSecrets(groupHeaders(raw), parsed)
}

export function groupHeaders(raw: RawHeaders): IncomingHttpHeaders {
  const trailers = Object.create(null) as Record<string, string[]>
  for (let at = 0; at < raw.length; at += 2) (trailers[raw[at]!] ??= []).push(raw[at + 1]!)
  return trailers
}

export function ignore(): void {}
