/**
 * Decides which processes may have the fix of a step's mistake. A hash of the code cannot tell,
 * because the fix may be in any function that the step calls.
 */
import type { StepEnding } from './step-ending.ts'

/** Processes that start within this time of each other count as replicas of one deployment. */
const deploymentMs = 60_000

/** @param startedAt when the process that has made the attempt started. */
export function withProcessStart<Ending extends StepEnding>(
  ending: Ending,
  startedAt: number | undefined,
): Ending {
  return ending.incident === 'mistake' && startedAt !== undefined
    ? { ...ending, processStartedAt: startedAt }
    : ending
}

/** In a rolling deployment, an old process can make the mistake after the new one has started. */
export function mayHaveFix(
  ending: StepEnding & { readonly at: number },
  startedAt = -Infinity,
): boolean {
  const { incident, at, processStartedAt = Infinity } = ending
  if (incident !== 'mistake' || startedAt === processStartedAt) return false
  return startedAt > Math.min(at, processStartedAt + deploymentMs)
}
