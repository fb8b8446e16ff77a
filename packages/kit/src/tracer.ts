/**
 * Traces as a port: packages open a span for what they do and end it; who observes gives the tracer.
 * A span knows its place in the trace whether or not anybody records it, so that a process which
 * observes nothing hands the trace on unbroken.
 */

/**
 * A `server` continues what a `client` has begun in another process, under the same id; `internal` is
 * work of this process; a `producer` sends a message that a `consumer` takes later.
 */
export type SpanKind = 'client' | 'server' | 'internal' | 'producer' | 'consumer'

/** What a span can say of its work. */
export type AttributeValue = string | number | boolean

/** One piece of work in a trace. This one records nothing. */
export class Span {
  /** Undefined for the span of another process, which has arrived with a request. */
  readonly kind: SpanKind | undefined
  readonly traceId: string
  /** Path from the first call, `0`, as SOFATracer has it: `0.2.1` is the first call of its second. */
  readonly id: string
  /** Whether anybody wants to see the trace. */
  readonly isSampled: boolean
  /** What else peers with SOFATracer let travel with the trace, as they wrote it: `name=value&`. */
  readonly baggage: string
  /** How long it took, in ms; -1 before its end, and where nobody records. */
  durationMs = -1
  #childCount = 0

  constructor(
    traceId: string,
    id: string,
    { isSampled = true, baggage = '' }: Partial<Pick<Span, 'isSampled' | 'baggage'>> = {},
    kind?: SpanKind,
  ) {
    this.kind = kind
    this.traceId = traceId
    this.id = id
    this.isSampled = isSampled
    this.baggage = baggage
  }

  /**
   * Id for the next piece of work below this one. The server of a call has the same id and counts its
   * own, so the client's are below a 0, which nobody else gives.
   */
  nextId(): string {
    const number = ++this.#childCount
    return this.kind === 'client' ? `${this.id}.0.${number}` : `${this.id}.${number}`
  }

  /**
   * Says something of the work, under a name of OpenTelemetry's conventions where there is one, such
   * as `server.address`. Of two with one name the later counts. Costs nothing where nobody records.
   */
  set(_name: string, _value: AttributeValue): void {}

  /** For work whose name is known only later, as the route of a request is. */
  rename(_name: string): void {}

  /** The work is over; with what was thrown when it has failed. Only the first time counts. */
  end(_error?: unknown): void {}
}

export interface Tracer {
  /**
   * Opens a span below `above`, or in a trace of its own. Undefined where nobody traces.
   *
   * @param name what is done, such as `account.debit`; few different ones.
   */
  open(kind: SpanKind, name: string, above: Span | undefined): Span | undefined
}

/** Records nothing, and hands on the traces of others: the default where nobody observes. */
export const silentTracer: Tracer = {
  open(kind, _name, above) {
    if (above === undefined || kind === 'server') return above
    return new Span(above.traceId, above.nextId(), above, kind)
  },
}

/** `work`, and when it ends, so does the span. */
export function traceWork<Result>(span: Span | undefined, work: Promise<Result>): Promise<Result> {
  return span === undefined ? work : endWith(span, work)
}

async function endWith<Result>(span: Span, work: Promise<Result>): Promise<Result> {
  try {
    const result = await work
    span.end()
    return result
  } catch (error) {
    span.end(error)
    throw error
  }
}

/** Longest text of a span that is read, in characters: twice 1,024 of baggage, and the ids. */
const maxTextLength = 4096

/**
 * A span as SOFATracer sends it, in the header `new_rpc_trace_context` of SOFARPC and elsewhere:
 *
 *     tcid=0ad1348f1403169275002100356696&spid=0.1&pspid=0&sample=true&_sys_mark=T&user=ada&
 */
export function formatSpan({ traceId, id, isSampled, baggage }: Span): string {
  const parentId = id === '0' ? '' : id.slice(0, Math.max(id.lastIndexOf('.'), 0))
  return `tcid=${traceId}&spid=${id}&pspid=${parentId}&sample=${isSampled}&${baggage}`
}

/** As nearly all write it; cheaper than a look at each field. */
const plainSpan = /^tcid=([\w-]+)&spid=(\d+(?:\.\d+)*)&pspid=[\d.]*&sample=true&$/

/** Reads what {@link formatSpan} writes; undefined for what is no span, or too long for one. */
export function parseSpan(text: string): Span | undefined {
  if (text.length > maxTextLength) return undefined
  const plain = plainSpan.exec(text)
  if (plain !== null) return new Span(plain[1]!, plain[2]!)
  let traceId = ''
  let id = ''
  let isSampled = true
  let baggage = ''
  for (const field of text.split('&')) {
    const nameEnd = field.indexOf('=')
    const name = field.slice(0, Math.max(nameEnd, 0))
    const value = field.slice(nameEnd + 1)
    if (name === 'tcid') traceId = value
    else if (name === 'spid') id = value
    else if (name === 'sample') isSampled = value !== 'false'
    else if (name !== '' && name !== 'pspid') baggage += `${field}&`
  }
  if (!/^[\w-]+$/.test(traceId) || !/^\d+(?:\.\d+)*$/.test(id)) return undefined
  return new Span(traceId, id, { isSampled, baggage })
}
