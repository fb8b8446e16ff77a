/** The header with the trace id that an application has set itself. */
import { createHeaderKey, type FrameEncoder, type HeaderKey } from '@settee/bolt/internal'
import { warnDeprecated } from '@settee/kit/internal'

/** Carries `RequestContext.traceId`, also to and from processes of release 0157875. */
export const traceIdHeader: HeaderKey = createHeaderKey('settee_trace')

export function writeTraceId(encoder: FrameEncoder, traceId: string): void {
  warnDeprecated(
    'RequestContext.traceId',
    'use "span.traceId", or "baggage" for a value of your own',
  )
  encoder.header(traceIdHeader, traceId)
}
