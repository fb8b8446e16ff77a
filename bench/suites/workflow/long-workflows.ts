/**
 * The cases `steps` and `sleeps`: what one step costs in a loop of 1,000 and of 10,000 steps. With
 * `sleeps`, the workflow leaves its worker for 1 ms after each step.
 */
import type { BenchOptions, Figures, Report } from '@settee/bench'
import { addRounds, inTurns } from '@settee/bench/rounds'
import { startSystem } from './systems.ts'

export async function measureLongWorkflows(
  report: Report,
  sleeps: boolean,
  options: BenchOptions,
): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const { application, version } = await startSystem(stack, 'settee')
  const [shortCount, longCount] = options.quick ? [30, 300] : [1000, 10_000]
  const measure = (stepCount: number, workflowCount: number): Promise<Figures> =>
    application.ask('measureOnce', 'runLoops', stepCount * workflowCount, workflowCount, {
      stepCount,
      sleeps,
    })
  // A step with a sleep takes four flushes instead of one, so fewer of them fill a round.
  const shortRepeats = sleeps || options.quick ? 2 : 10
  // The warm-up.
  await measure(shortCount, shortRepeats)
  const all = await inTurns([shortCount, longCount], options, (stepCount) =>
    measure(stepCount, stepCount === shortCount ? shortRepeats : 1),
  )
  for (const [stepCount, rounds] of all) {
    const title = `1 of ${stepCount.toLocaleString('en')} ${sleeps ? 'steps and sleeps' : 'steps'}`
    addRounds(report, { case: title, system: 'settee', version, ours: true }, rounds)
  }
}
