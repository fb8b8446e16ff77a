/** Traces the statements that a driver sends unchanged, because they are outside of global transactions. */
import { currentContext, silentTracer, type Span } from '@settee/kit/internal'
import type { DatabaseSystem } from '@settee/sql/internal/text'
import type { OutsideWrites } from './outside-writes.ts'
import { endStatementSpan, openStatementSpan } from './watch-statement.ts'

/** Ends a span. Only the first call has an effect. */
export type EndSpan = (error?: unknown) => void

const digests = { mysql: new Map<string, string>(), postgresql: new Map<string, string>() }

/** Returns the span of the current request if that request is traced. */
export function findTracedSpan(outside: OutsideWrites | undefined): Span | undefined {
  const { span } = currentContext()
  return span?.isSampled === true && (outside?.tracer ?? silentTracer) !== silentTracer
    ? span
    : undefined
}

/** @param parent the result of {@link findTracedSpan}. */
export function openOutsideSpan(
  outside: OutsideWrites,
  parent: Span,
  [system, database = '']: readonly [DatabaseSystem & keyof typeof digests, string | undefined],
  text: unknown,
): EndSpan {
  const source = { tracer: outside.tracer, system, database, digests: digests[system] }
  let span = openStatementSpan(source, parent, text)
  return (error) => {
    endStatementSpan(span, error ?? undefined)
    span = undefined
  }
}
