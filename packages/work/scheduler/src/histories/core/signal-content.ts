/** A signal to a workflow history, as the journal stores it. */
import { flag, struct, text, uint, type ValueOf } from '@settee/kit/internal/fields'
import { largeText } from '../protocol/fields.ts'

/** The limits for the signals of one firing. They are twice as high for an action. */
export const signalLimits = struct({ maxUnseen: uint, maxLength: uint })
export type SignalLimits = ValueOf<typeof signalLimits>

export const signalContent = struct({
  signalId: text,
  text: largeText,
  isAction: flag,
  limits: signalLimits,
})
export type SignalContent = ValueOf<typeof signalContent>
