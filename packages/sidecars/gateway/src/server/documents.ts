/**
 * The gateway's documents in the module `config`. A document needs no new journal stream, so earlier
 * releases can still open the data.
 */
import type { AppContext } from '@settee/boot/internal'
import { documentsOf } from '@settee/config/internal/module'
import { messageOf, refuseNewerVersion } from '@settee/kit/internal'
import * as v from 'valibot'
import { gatewayError } from '../errors.ts'

export const format = 1
export const by = 'gateway'
const group = 'SETTEE_GATEWAY'

export function keyOf(dataId: string): { namespace: string; group: string; dataId: string } {
  return { namespace: 'default', group, dataId }
}

/** @throws SETTEE_GATEWAY_UNAVAILABLE if the document exists and cannot be read. */
export function readDocument<Schema extends v.GenericSchema>(
  ctx: AppContext,
  dataId: string,
  schema: Schema,
): { readonly value: v.InferOutput<Schema> | undefined; readonly version: number } {
  const document = documentsOf(ctx).read(keyOf(dataId))
  if (document === undefined) return { value: undefined, version: 0 }
  try {
    const fields = JSON.parse(document.content) as { readonly format?: unknown }
    refuseNewerVersion('it', Number(fields.format), format)
    return { value: v.parse(schema, fields), version: document.version }
  } catch (cause) {
    documentsOf(ctx).reportUnreadable(keyOf(dataId), document.version)
    const advice = `restore an earlier version with settee config revert ${dataId} VERSION --group ${group}`
    const message = `the document "${dataId}" of the group ${group} cannot be read: ${messageOf(cause)}; ${advice}`
    throw gatewayError('SETTEE_GATEWAY_UNAVAILABLE', message, { cause })
  }
}

/** For what is no operator's change, and so gets no entry in the change log. */
export async function writeUnlogged(
  ctx: AppContext,
  dataId: string,
  fields: object,
  ifVersion: number,
): Promise<void> {
  const content = JSON.stringify({ format, ...fields })
  await documentsOf(ctx).writeUnlogged(keyOf(dataId), content, { by, why: '', ifVersion })
}
