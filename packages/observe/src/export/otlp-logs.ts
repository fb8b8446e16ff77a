/**
 * A line of the log as OTLP has it.
 *
 *     1 time  2 severity  3 its name  5 body  6 attributes  9 trace id  10 span id
 */
import { spanIdOf, wideTraceId, type AttributeValue, type LogLine } from '@settee/kit'
import type { ProtobufWriter } from '@settee/wire'
import { writeAttribute, writeTime, writeValue } from './otlp.ts'

const severities = { debug: 5, info: 9, warn: 13, error: 17 } as const

/** A line with the time at which it was said, in ms of the clock that spans have. */
export interface TimedLine extends LogLine {
  readonly atMs: number
}

export function writeOtlpLog(writer: ProtobufWriter, line: TimedLine, originMs: number): void {
  const { level, span } = line
  writeTime(writer, 1, originMs + line.atMs)
  writer.varint(2, severities[level])
  writer.text(3, level)
  writeValue(writer, 5, line.message)
  writeAttribute(writer, 6, 'component', line.component)
  const { trace_id: _trace, span_id: _span, ...values } = line.values
  writeValues(writer, '', values)
  if (span === undefined) return
  writer.hex(9, wideTraceId(span.traceId))
  writer.hex(10, spanIdOf(span))
}

/** What is nested gets a name with dots, `error.cause.stack`; the log has limited its depth. */
function writeValues(writer: ProtobufWriter, prefix: string, values: object): void {
  for (const [key, value] of Object.entries(values) as [string, unknown][]) {
    const name = prefix + key
    if (value === null || Array.isArray(value))
      writeAttribute(writer, 6, name, JSON.stringify(value))
    else if (typeof value === 'object') writeValues(writer, `${name}.`, value)
    else if (value !== undefined) writeAttribute(writer, 6, name, value as AttributeValue)
  }
}
