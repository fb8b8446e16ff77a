/**
 * Finds the earlier attempts of a try that has an id. Each attempt registers its branch first and asks
 * afterwards, so all gateways agree on which one is the first, also if they run at the same time.
 */
import { hash } from 'node:crypto'
import type { AppContext } from '@settee/boot/internal'
import * as v from 'valibot'
import type { OutgoingTry } from '../calls/tcc-hooks.ts'
import { serviceKeyOf } from '../config/names.ts'
import { gatewayError } from '../errors.ts'
import { askControlPlane } from '../sites/control-plane.ts'
import { Attempts } from '../sites/protocol.ts'
import { parseAction, type StoredAction } from './stored-action.ts'

export interface Attempt {
  readonly branchId: number | bigint
  readonly action: StoredAction
}

/** An id names one call of one caller to one action. @format */
export function hashCallId({ service, method, caller }: OutgoingTry, id: string): string {
  return hash('sha256', JSON.stringify([serviceKeyOf(service), method, caller, id])).slice(0, 32)
}

/** Returns the attempts from the first one to `own`. @throws SETTEE_GATEWAY_UNAVAILABLE. */
export async function listAttemptsUntil(
  ctx: AppContext,
  xid: string,
  own: Attempt,
): Promise<Attempt[]> {
  const query = new URLSearchParams({ xid, callId: own.action.callId! })
  const fields = await askControlPlane(ctx, `/attempts?${query}`)
  const { branches } = v.parse(Attempts, fields ?? { branches: [] })
  const index = branches.findIndex(({ branchId }) => String(branchId) === String(own.branchId))
  if (index < 0) {
    const message =
      'the control plane cannot tell whether the try is a retry; the call was not executed'
    throw gatewayError('SETTEE_GATEWAY_UNAVAILABLE', message)
  }
  return branches
    .slice(0, index + 1)
    .map(({ branchId, applicationData }) => ({ branchId, action: parseAction(applicationData)! }))
}
