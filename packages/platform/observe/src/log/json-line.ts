/**
 * Formats the JSON text of log lines. The parts that repeat from line to line are formatted once:
 * the head of each level and component, the time, the request's fields, and the names of fields.
 */
import {
  currentBusinessKey,
  currentContext,
  isPlainJsonText,
  remember,
  spanIdOf,
  wideTraceId,
  type LogLine,
  type RequestContext,
} from '@settee/kit/internal'

type Fields = Readonly<Record<string, unknown>>

/** The fields of every line. A logged value with one of these names gets the suffix `_`. */
const reservedNames = new Set(['time', 'level', 'service', 'component', 'message'])
const requestNames = new Set(['trace_id', 'span_id', 'xid', 'business_key'])

/** Formats the lines of one level and component. */
export class LineFormat {
  readonly #beforeTime: string
  readonly #afterTime: string
  /** The time of the last line, and its text up to the fields. */
  #lastAt = Number.NaN
  #head = ''

  constructor(level: LogLine['level'], service: string, component: string) {
    this.#beforeTime = `{"level":"${level}","time":"`
    this.#afterTime = `",${formatFields({ service, component })}`
  }

  /**
   * Returns the line with its newline. It is joined from parts, because an object would put numeric
   * names first.
   */
  format(message: string, context: RequestContext, fields: Fields): string {
    const at = Date.now()
    if (at !== this.#lastAt) {
      this.#head = this.#beforeTime + new Date(at).toISOString() + this.#afterTime
      this.#lastAt = at
    }
    const text = formatPlainFields(context, fields) ?? formatFields(joinFields(context, fields))
    return `${this.#head}${text}"message":${quote(message)}}\n`
  }
}

/** Returns the fields of the request, followed by the logged ones. */
export function joinFields(context: RequestContext, fields: Fields): Record<string, unknown> {
  const values = { ...requestFieldsOf(context).values }
  for (const key of Object.keys(fields)) {
    let name = reservedNames.has(key) ? `${key}_` : key
    // `in` also matches inherited names, which must get the suffix too: an assignment to
    // `__proto__` would lose the value.
    while (name in values && values[name] !== fields[key]) name += '_'
    values[name] = fields[key]
  }
  return values
}

/** Each field ends with a comma. */
function formatFields(values: Fields): string {
  const text = JSON.stringify(values).slice(1, -1)
  return text && `${text},`
}

/** The fast path. Returns undefined if a name needs escaping, a suffix or another position. */
function formatPlainFields(context: RequestContext, fields: Fields): string | undefined {
  let { text } = requestFieldsOf(context)
  for (const name in fields) {
    const label = labelOf(name)
    if (label === '') return undefined
    const value = fields[name]
    if (value === undefined) continue
    text += `${label}${formatValue(value)},`
  }
  return text
}

function formatValue(value: unknown): string {
  if (typeof value === 'string') return quote(value)
  return typeof value === 'number' && Number.isFinite(value) ? `${value}` : JSON.stringify(value)
}

const maxCachedLabels = 1024
const labels = new Map<string, string>()

/** Returns `"name":`, or an empty string if the fast path cannot handle the name. */
function labelOf(name: string): string {
  const label = labels.get(name)
  if (label !== undefined) return label
  const isTaken = reservedNames.has(name) || requestNames.has(name) || name in Object.prototype
  const isPlain = !isTaken && /^[a-z][\w.-]*$/i.test(name)
  return remember(labels, maxCachedLabels, name, isPlain ? `"${name}":` : '')
}

function quote(text: string): string {
  return isPlainJsonText(text) ? `"${text}"` : JSON.stringify(text)
}

interface RequestFields {
  readonly span: RequestContext['span']
  readonly xid: string | undefined
  readonly key: string | undefined
  readonly values: Fields
  readonly text: string
}

/**
 * Returns the fields that Settee adds to its own log lines, for another logger: `trace_id`, `span_id`,
 * `xid` and `business_key`, as far as the current request has them. Each call returns a new object.
 *
 * ```ts
 * const logger = pino({ mixin: currentLogFields })
 * ```
 */
export function currentLogFields(): Record<string, unknown> {
  return { ...requestFieldsOf(currentContext()).values }
}

/** A request often writes several lines in a row. */
let lastRequest: RequestFields | undefined

/** The trace fields have the names that OpenTelemetry specifies for JSON logs. */
function requestFieldsOf(context: RequestContext): RequestFields {
  const { span, xid } = context
  const key = currentBusinessKey(context)
  const last = lastRequest
  if (last !== undefined && last.span === span && last.xid === xid && last.key === key) return last
  const values: Record<string, unknown> = {}
  let text = ''
  if (span !== undefined) {
    const traceId = (values['trace_id'] = wideTraceId(span.traceId))
    const spanId = (values['span_id'] = spanIdOf(span))
    text = `"trace_id":"${traceId}","span_id":"${spanId}",`
  }
  if (xid !== undefined) text += `"xid":${quote((values['xid'] = xid))},`
  if (key !== undefined) text += `"business_key":${quote((values['business_key'] = key))},`
  return (lastRequest = { span, xid, key, values, text })
}
