/**
 * Follows the attempts of workflows. One command can change several of them, so
 * the auditor does not predict their phases; the workflow simulation checks what they do.
 */
import type { Command, Kind } from '../../src/core/commands.ts'
import {
  isWorkflow,
  signalCountOf,
  sizeOfWorkflow,
  sizeOfSignal,
} from '../../src/histories/core/history.ts'
import type { ShardRun, State } from '../../src/core/state.ts'
import type { AttemptModel } from './attempt-model.ts'
import type { World } from './world.ts'

export type AnyCommand = { [One in Kind]: Command<One> }[Kind]

export class HistoryModel {
  readonly #world: World
  readonly #state: State
  readonly #attempts: AttemptModel

  constructor(world: World, state: State, attempts: AttemptModel) {
    this.#world = world
    this.#state = state
    this.#attempts = attempts
  }

  /** Called for a command that has changed the run. */
  onRun({ kind, content }: AnyCommand, run: ShardRun, atMs: number): void {
    const attempts = this.#attempts
    if (kind === 'start') attempts.onStarted(run, content, atMs)
    else if (kind === 'timeout') attempts.onStopped(run, kind, atMs)
    else if (kind === 'end') attempts.onEnded(content, atMs)
    else if (kind === 'append' && run.firing.history!.isContinued) {
      attempts.attempts.get(content.token)!.ending = 'succeeded'
      // If the handler is still running, it is told that its run is lost.
      attempts.orphans.add(content.token)
    }
  }

  /** Called after each command. */
  check({ kind, content }: AnyCommand, atMs: number): void {
    const { histories, firings, stubs } = this.#state
    if (histories === undefined) return
    let sizeBytes = histories.staged.values().reduce((sum, one) => sum + one.sizeBytes, 0)
    for (const one of stubs.inboxes.values().flatMap(({ deliveries }) => deliveries))
      sizeBytes += sizeOfSignal(one.kind === 'reply' ? one.text : one.signal.text)
    for (const firing of firings.values()) {
      if (!isWorkflow(firing)) continue
      const { job, phase, stop, history, runs } = firing
      sizeBytes += sizeOfWorkflow(firing)
      const isWaiting = phase === 'deferred' && history.wakeAt > 0
      this.#world.check(
        !isWaiting || signalCountOf(history) === history.seen,
        'a firing does not wait with an unseen signal',
        job.name,
      )
      // A signal or an operator gives a dead firing new attempts.
      if (phase === 'active' && runs[0]!.attempt === 0) this.#attempts.onRetried(firing)
      if (kind === 'cancel' && stop !== '' && content.job === job.name)
        for (const run of runs) this.#attempts.onStopped(run, stop, atMs)
    }
    this.#world.check(
      sizeBytes === histories.sizeBytes,
      'workflow histories are counted exactly',
      kind,
    )
  }
}
