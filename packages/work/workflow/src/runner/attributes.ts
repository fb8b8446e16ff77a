/**
 * `flow.setAttributes`. The history has no entry for it: a replay makes the same changes again, and
 * they are sent only if the control plane lacks them.
 */
import { readAttributeChanges, type AttemptChannel } from '@settee/durable/internal/runner'
import { isSetteeError } from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import type { Execution } from './execution.ts'
import type { Request } from './request.ts'

/** A replay that stores nothing has no `attributes`. */
export type AttributeSink = Partial<Pick<AttemptChannel, 'attributes'>>

export function setAttributes(execution: Execution, changes: unknown): void {
  if (!execution.admit('setAttributes')) return
  execution.attributeChanges = {
    ...execution.attributeChanges,
    ...readAttributeChanges(changes, badOption),
  }
}

export function usesAttributes(execution: Execution, requests: readonly Request[]): boolean {
  return execution.attributeChanges !== undefined || requests.some(startsWithAttributes)
}

/** Call this before a turn is recorded. After a refusal, the turn waits with an incident. */
export async function storeAttributes(
  sink: AttributeSink,
  execution: Execution,
  requests: readonly Request[],
): Promise<void> {
  try {
    await sink.attributes?.store(
      execution.attributeChanges ?? {},
      requests.some(startsWithAttributes),
    )
    execution.attributeChanges = undefined
  } catch (error) {
    if (
      !isSetteeError(error) ||
      !['SETTEE_JOB_REFUSED', 'SETTEE_SAGA_BAD_OPTION'].includes(error.code)
    )
      throw error
    const kind = error.code === 'SETTEE_JOB_REFUSED' ? 'format' : 'bug'
    execution.ending = { how: 'postponed', problem: { key: '', kind, message: error.message } }
  }
}

function startsWithAttributes({ draft }: Request): boolean {
  return draft.message?.attributes !== undefined
}
