/**
 * Spans in the JSON of Zipkin v2, https://zipkin.io/zipkin-api/. Client and server have one id there
 * too, and `shared` tells them apart.
 */
import { clientSpanId, parentPathOf, wideTraceId, type Identity } from '@settee/kit'
import type { RecordedSpan } from '../trace/recorder.ts'
import { eachAttribute, nameOfError, nameOfSpan } from './attributes.ts'
import type { Signal } from './exporter.ts'

export function zipkinSignal({ name }: Identity): Signal<RecordedSpan> {
  return {
    name: 'traces',
    path: 'api/v2/spans',
    contentType: 'application/json',
    write: (writer, span, originMs) => writer.utf8(`,${formatZipkinSpan(span, name, originMs)}`),
    wrap: (records) => [Buffer.from('['), records.subarray(1), Buffer.from(']')],
  }
}

function formatZipkinSpan(span: RecordedSpan, serviceName: string, originMs: number): string {
  const { traceId, id, kind, startMs, durationMs } = span
  const parentPath = parentPathOf(id)
  return JSON.stringify({
    traceId: wideTraceId(traceId),
    id: clientSpanId(id),
    ...(parentPath !== '' && { parentId: clientSpanId(parentPath) }),
    ...(kind !== 'internal' && { kind: kind.toUpperCase() }),
    ...(span.isShared && { shared: true }),
    name: nameOfSpan(span),
    timestamp: Math.round((originMs + startMs) * 1000),
    // Zipkin takes 0 for unknown.
    duration: Math.max(Math.round(durationMs * 1000), 1),
    localEndpoint: { serviceName },
    tags: tagsOf(span),
  })
}

/** Zipkin has texts only, and shows what has `error` as failed. */
function tagsOf(span: RecordedSpan): Readonly<Record<string, string>> {
  const { id, error } = span
  const tags: [string, string][] = [['origin.span.id', id]]
  eachAttribute(span, tags, (all, name, value) => all.push([name, String(value).toWellFormed()]))
  if (error !== undefined) tags.push(['error', nameOfError(error)])
  return Object.fromEntries(tags)
}
