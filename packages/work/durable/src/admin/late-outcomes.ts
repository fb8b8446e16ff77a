/** Finds out what has become of the actions that were stored for a worker, for the change log. */
import type { Outcome } from '@settee/boot/internal'
import { isSetteeError } from '@settee/kit/internal'
import type { Instances, Service } from '../server/instances.ts'
import { callOwner, type Identity } from './services.ts'

/** An action that no worker has applied or refused yet. The change log stores it. @format */
export interface StoredAction extends Identity {
  /** The id of the firing. */
  readonly run: number
  /** The index of its signal. Absent for an action that waits for the end of the firing. */
  readonly signal?: number
}

/** The service returns null while the action is waiting. */
export type OutcomeService = Service<StoredAction, Outcome | null>

/** A bulk action is examined every second, until the last of its outcomes is known. */
const known = new WeakMap<StoredAction, Outcome>()

export async function findLateOutcome(
  instances: Instances,
  service: OutcomeService,
  action: StoredAction,
): Promise<Outcome | undefined> {
  const outcome =
    known.get(action) ?? (await callOwner(instances, action, service, action).catch(toLostIfGone))
  if (outcome !== null) known.set(action, outcome)
  return outcome ?? undefined
}

function toLostIfGone(error: unknown): Outcome {
  if (isSetteeError(error, 'SETTEE_HTTP_NOT_FOUND'))
    return { outcome: 'lost', refusal: error.message }
  throw error
}
