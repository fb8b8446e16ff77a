/** The names of SOFARPC's headers that the first release exported. */
import { createHeaderKey, type HeaderKey } from '../header-map.ts'
import * as current from '../sofa.ts'

/** @deprecated Settee sends no baggage in responses; write the prefix in your own code. */
export const responseBaggagePrefix = 'rpc_resp_baggage.'

/** @deprecated Use `typeof sofaHeader`. */
export interface SofaHeaderKeys {
  readonly targetService: HeaderKey
  readonly service: HeaderKey
  readonly methodName: HeaderKey
  readonly targetApp: HeaderKey
  readonly app: HeaderKey
  readonly protocol: HeaderKey
  readonly type: HeaderKey
  readonly deadlineRemainTime: HeaderKey
  readonly responseError: HeaderKey
  readonly traceContext: HeaderKey
}

export const sofaHeader = {
  ...current.sofaHeader,
  /** @deprecated Use `createHeaderKey('sofa_head_target_app')`. */
  targetApp: createHeaderKey('sofa_head_target_app'),
  /** @deprecated Use `createHeaderKey('app')`. */
  app: createHeaderKey('app'),
  /** @deprecated Use `createHeaderKey('protocol')`. */
  protocol: createHeaderKey('protocol'),
  /** @deprecated Use `createHeaderKey('type')`. */
  type: createHeaderKey('type'),
} as const
