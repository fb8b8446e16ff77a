/** The rules of the checker. `{name}` is replaced by one of the `values` of a finding. */

export const rules = {
  'compensable-after-pivot': [
    'error',
    'Step "{state}" may fail after the pivot "{other}" has taken effect, when the saga can no longer be compensated.',
  ],
  'second-pivot': [
    'error',
    'The pivot "{state}" may be refused after the pivot "{other}" has taken effect; give one of them a compensation, or make the later one retriable.',
  ],
  'no-compensation': [
    'error',
    'Step "{state}" changes data and has no compensation, but "{other}" may still fail.',
  ],
  'credit-before-debit': [
    'error',
    'Step "{state}" credits before "{other}" has debited; money that is spent in between cannot be recovered.',
  ],
  'credit-without-debit': [
    'warning',
    'Step "{state}" also credits on a path where "{other}" has not debited.',
  ],
  'never-written': ['error', 'State "{state}" reads "{variable}", which no earlier state writes.'],
  'written-later': [
    'warning',
    'State "{state}" reads "{variable}", but "{other}" never writes it before that.',
  ],
  'not-always-written': [
    'warning',
    'State "{state}" reads "{variable}", but can be reached when "{other}" has not written it.',
  ],
  misspelt: [
    'warning',
    'State "{state}" reads "{variable}", which no state writes; did you mean "{output}"?',
  ],
  unreachable: ['warning', 'State "{state}" is unreachable.'],
  'no-default': [
    'warning',
    'Choice "{state}" has no default; the saga fails if none of its conditions matches.',
  ],
  'endless-loop': ['error', 'The cycle through {states} never ends once it repeats.'],
} as const

export type Rule = keyof typeof rules

/** An error or a possible error in a saga definition. */
export interface Finding {
  readonly rule: Rule
  readonly severity: 'error' | 'warning'
  /** The affected state. For a step in a called state machine, the state that calls it. */
  readonly state: string
  /** `FILE:LINE:COLUMN`, or empty. */
  readonly position: string
  readonly message: string
  /** The values in the message, for translations. */
  readonly values: Readonly<Record<string, string>>
  /** A safe order for the steps of this path; empty if reordering does not help. */
  readonly betterOrder: readonly string[]
}
