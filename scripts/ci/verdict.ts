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
  const outcomes = new Map(steps.flatMap((step) => step.outcomes).map((one) => [one.check, one]))
  const skippedCount = checks.filter(({ name }) => !outcomes.has(name)).length
  const problems = new Set<string>()
  for (const check of checks) {
    const { survivors, name } = check
    if (!survivors || statuses.get(check) !== 'failed' || outcomes.get(name)?.failed !== 0) continue
    problems.add(`${survivors.total}: more than ${survivors.limit} mutants have survived.`)
  }
  if (skippedCount > 0 && !hasTimeLimit) problems.add('Some checks have not reported a result.')
  else if (skippedCount > 0 && skippedCount === checks.length) {
    problems.add('No check has ended within the time; give the run more --minutes.')
  }
  const passed = steps.reduce((sum, step) => sum + step.passed, 0)
  const failed = steps.reduce((sum, step) => sum + step.failed, problems.size)
  const skipped = skippedCount > 0 ? `, ${skippedCount} skipped` : ''
  const lines = [...problems, `\n${passed} passed, ${failed} failed${skipped}`]
  return { hasPassed: failed === 0, text: lines.join('\n') }
}
