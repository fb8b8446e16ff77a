/** What an instance tells the control plane each second, and the answer. */
import type { ShownBy } from '@settee/boot'
import * as v from 'valibot'
import { Figures, ResourceRow } from '../api.ts'
import type { Quota } from '../core/quotas.ts'

const { at, sumMs: amount } = Figures.entries

export const Report = v.object({
  /** On the clock of its seconds. */
  nowMs: at,
  /** Those in force. Only in a whole report, which names idle resources too. */
  rules: v.optional(v.record(v.string(), v.array(v.unknown()))),
  resources: v.array(
    v.object({
      name: v.string(),
      direction: ResourceRow.entries.direction,
      runningCount: amount,
      /** Of its circuit breaker. */
      openSinceMs: v.optional(at),
      seconds: v.array(Figures),
      demand: v.optional(
        v.object({ count: amount, isTotal: v.boolean(), wanted: amount, held: amount }),
      ),
    }),
  ),
})
export type Report = ShownBy<typeof Report>

export interface Answer {
  /** Of the report: a lease runs from then, so it ends at the borrower first. */
  readonly askedMs: number
  readonly wantsWhole: boolean
  readonly quotas: readonly (Quota & { readonly name: string })[]
}
