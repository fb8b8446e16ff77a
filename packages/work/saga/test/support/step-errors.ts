/** The errors that simulated steps throw, and what each one means according to the manual. */
import { refuse } from '@settee/kit'
import { defineErrors } from '@settee/kit'
import type { Chance } from '@settee/sim/chance'
import type { Leaf } from './random-saga.ts'

/** `final` ends the attempts with an unknown outcome, and `temporary` allows another attempt. */
export type Meaning = 'refusal' | 'final' | 'temporary'

export interface StepError {
  readonly error: Error
  readonly meaning: Meaning
}

const declaredError = defineErrors({
  DECLINED: { retryable: false, summary: 'The card was declined.' },
  BUSY: { retryable: true, summary: 'The bank is busy.' },
  SETTEE_BANK_CLOSED: { retryable: false, summary: 'Stands for an error of Settee.' },
})

/** Draws the error of an attempt that had no effect. */
export function drawRefusal(chance: Chance, { refusesOn }: Leaf): StepError {
  const code = chance.pick(['', ...refusesOn]) as '' | 'DECLINED' | 'BUSY'
  const error = code === '' ? refuse('not enough money') : declaredError(code, `refused: ${code}`)
  return { error, meaning: 'refusal' }
}

/** Draws the error of an attempt that may have had an effect. */
export function drawFailure(chance: Chance, { refusesOn }: Leaf, attempt: number): StepError {
  const message = `the bank has not confirmed attempt ${attempt}`
  const code = chance.pick(['', 'DECLINED', 'DECLINED', 'BUSY', 'SETTEE_BANK_CLOSED'] as const)
  if (code === '' || refusesOn.includes(code))
    return { error: new Error(message), meaning: 'temporary' }
  return {
    error: declaredError(code, message),
    meaning: code === 'DECLINED' ? 'final' : 'temporary',
  }
}
