/** What each type of output binding implements. */
import type { SetteeError } from '@settee/kit/internal'
import { runtimeError } from '../errors.ts'

export type BindingMetadata = Readonly<Record<string, string>>

export interface BindingRequest {
  readonly operation: string
  readonly data: Uint8Array
  readonly metadata: BindingMetadata
}

export interface BindingResponse {
  readonly data: Uint8Array
  readonly metadata: BindingMetadata
}

export interface OutputBinding {
  readonly operations: readonly string[]
  /** Resolves with undefined if the operation has no response. */
  invoke(request: BindingRequest, signal: AbortSignal): Promise<BindingResponse | undefined>
  close(): Promise<void>
}

/** The default time for one operation. */
export const defaultOperationTimeoutMs = 600_000

/** @param metadata reaches the caller as headers, such as the status of an HTTP response. */
export function bindingFailure(
  name: string,
  reason: string,
  metadata?: BindingMetadata,
): SetteeError {
  const message = `error invoking output binding "${name}": ${reason}`
  return runtimeError('SETTEE_RUNTIME_BINDING_FAILED', message, { details: { metadata } })
}
