/**
 * The class names and header keys that SOFARPC uses on Bolt. Servers and service meshes use them to
 * identify the service and the method.
 */
import { createHeaderKey } from './header-map.ts'

/** The class section of every SOFARPC request, whatever its codec. */
export const sofaRequestClass = 'com.alipay.sofa.rpc.core.request.SofaRequest'

/** The class section of every SOFARPC response. */
export const sofaResponseClass = 'com.alipay.sofa.rpc.core.response.SofaResponse'

/** Headers that a server reads, and those that differ from call to call. */
export const sofaHeader = {
  /** Service unique name, `interface:version[:uniqueId]`. */
  targetService: createHeaderKey('sofa_head_target_service'),
  /** The same value as `targetService`. A Java server reads it from this key. */
  service: createHeaderKey('service'),
  methodName: createHeaderKey('sofa_head_method_name'),
  /** Time left for the call, in ms. */
  deadlineRemainTime: createHeaderKey('sofa_head_deadline_remain_time'),
  /** `true` on a response whose content is an error. */
  responseError: createHeaderKey('sofa_head_response_error'),
  /** Trace context in one value, `tcid=...&spid=...`. */
  traceContext: createHeaderKey('new_rpc_trace_context'),
  /** The trace context as two headers, for peers before 5.1. */
  olderTraceId: createHeaderKey('rpc_trace_context.sofaTraceId'),
  olderSpanId: createHeaderKey('rpc_trace_context.sofaRpcId'),
} as const

/** Header keys of a request's baggage begin with this. */
export const requestBaggagePrefix = 'rpc_req_baggage.'
