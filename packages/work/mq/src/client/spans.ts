/** Trace spans for messages, following OpenTelemetry's messaging conventions. */
import {
  currentBusinessKey,
  readTrace,
  type RequestContext,
  type Span,
  type Tracer,
} from '@settee/kit/internal'
import type { Delivery } from '../protocol/engine.ts'
import { toWrittenTopic } from '../protocol/topic-name.ts'

export function describeMessage(
  span: Span | undefined,
  system: string,
  topic: string,
  id: string,
): void {
  span?.set('messaging.system', system)
  span?.set('messaging.destination.name', toWrittenTopic(topic))
  span?.set('messaging.message.id', id)
}

/**
 * Continues the producer's trace and baggage. The producer's transaction has already ended, so it
 * is not propagated.
 */
export function contextOf(
  tracer: Tracer,
  system: string,
  group: string,
  { message, attempt }: Delivery,
): RequestContext {
  const headers = message.trace.map(({ name, value }) => [name, value] as const)
  const producerContext = headers.length === 0 ? {} : readTrace(Object.fromEntries(headers))
  const span = tracer.open(
    'consumer',
    `process ${toWrittenTopic(message.topic)}`,
    producerContext.span,
  )
  if (span === undefined) return producerContext
  describeMessage(span, system, message.topic, message.id)
  span.set('messaging.consumer.group.name', group)
  span.set('messaging.delivery.attempt', attempt)
  const businessKey = currentBusinessKey(producerContext)
  if (businessKey !== undefined) span.set('business.key', businessKey)
  return { ...producerContext, span }
}
