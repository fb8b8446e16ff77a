/**
 * An operator's choice for a branch with dirty rows. It is sent to the resource manager in the
 * `applicationData` of a branch rollback, as `{"repair":{"choice":"before","digest":"…"}}`, because
 * Seata's protocol has no field for it. Rows that are not dirty are rolled back whatever the choice.
 */
import type { RepairChoice } from '../api.ts'
import { parseFields } from './json-fields.ts'

/** The journal stores a choice as its index in this list, so the order must not change. */
export const repairChoices: readonly RepairChoice[] = ['before', 'after', 'now']

/** @param digest from the report on which the operator has decided; empty if it had none. */
export function encodeRepair(choice: RepairChoice, digest: string): string {
  return JSON.stringify({ repair: { choice, digest } })
}

/** @returns undefined if the data contains no choice. */
export function decodeRepair(applicationData: string): RepairChoice | undefined {
  const { choice } = readRepair(applicationData)
  return repairChoices.find((one) => one === choice)
}

/**
 * Returns the digest that the dirty rows must still have; undefined if the choice overwrites none of
 * them, or if the coordinator is too old to send one.
 */
export function decodeRepairDigest(applicationData = ''): string | undefined {
  const { choice, digest } = readRepair(applicationData)
  return choice !== 'now' && typeof digest === 'string' ? digest : undefined
}

function readRepair(applicationData: string): { choice?: unknown; digest?: unknown } {
  return (applicationData.includes('"repair"') && parseFields(applicationData)['repair']) || {}
}
