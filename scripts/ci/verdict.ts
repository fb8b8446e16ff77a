/** Decides whether a run has passed, and writes its closing line. */
import type { Check } from './check.ts'
import type { Status } from './results.ts'
import type { EndedStep } from './steps.ts'

export interface Verdict {
  readonly hasPassed: boolean
  readonly text: string
}

/**
 * @param checks those that the run should have run.
 * @param statuses include the results of earlier runs, which the limit of surviving mutants needs.
 * @param hasTimeLimit whether the run may leave checks for a later one.
 */
export function judgeRun(
  checks: readonly Check[],
  steps: readonly EndedStep[],
  statuses: ReadonlyMap<Check, Status>,
  hasTimeLimit: boolean,
): Verdict {
  const ended = steps.flatMap((step) => step.outcomes).filter(({ isStopped }) => !isStopped)
  const outcomes = new Map(ended.map((outcome) => [outcome.check, outcome]))
  const left = checks.filter(({ name }) => !outcomes.has(name))
  const problems = new Set<string>()
  for (const check of checks.filter((one) => statuses.get(one) === 'failed')) {
    const { survivors, name } = check
    if (!outcomes.has(name)) problems.add(`${name} has failed before, and was not repeated.`)
    else if (survivors !== undefined && outcomes.get(name)!.failed === 0) {
      problems.add(`${survivors.total}: more than ${survivors.limit} mutants have survived.`)
    }
  }
  if (left.length > 0 && !hasTimeLimit) problems.add('Some checks have not reported a result.')
  else if (left.length > 0 && left.length === checks.length) {
    problems.add(`No check has ended in time. "${left[0]!.name}" needs more --minutes.`)
  }
  const passed = steps.reduce((sum, step) => sum + step.passed, 0)
  const failed = steps.reduce((sum, step) => sum + step.failed, problems.size)
  const skipped = ended.reduce((sum, outcome) => sum + (outcome.skipped ?? 0), left.length)
  const closingLine = `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`
  return { hasPassed: failed === 0, text: [...problems, `\n${closingLine}`].join('\n') }
}
