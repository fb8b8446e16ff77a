/** Runs a saga as the handler of its job. Only a process that orchestrates sagas loads it. */
import type { Run } from '@settee/scheduler/internal'
import { HandledRun } from '@settee/scheduler/internal/durable'
import { runSaga, type RunnerOptions } from './saga-engine.ts'

export function handleRun(
  options: RunnerOptions,
  run: Run<unknown>,
  input: unknown,
): ReturnType<typeof runSaga> {
  return runSaga(options, HandledRun.attemptOf(run), input)
}
