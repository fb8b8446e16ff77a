/**
 * Records the outcomes that arrive after an action has been answered. The module derives each
 * outcome from its state, so a change is also completed after a restart or by another leader.
 */
import type { Change } from './api.ts'
import type { Outcome } from './changes.ts'
import type { AppContext, ModuleInstance, RunningModule } from './module.ts'

/** What the instance of a module has if its handlers describe changes as `pending`. */
export interface OutcomeSource extends ModuleInstance {
  /**
   * Returns the outcome of a pending change, or undefined while it is open. It is called once a
   * second, and before the next action on the same subject.
   * @param details the value of `pending` that the handler has described.
   */
  findOutcome(change: Change, details: unknown): Outcome | undefined | Promise<Outcome | undefined>
}

const intervalMs = 1000

/** @param subjectKey limits the work to the changes of one subject. */
export async function settlePendingChanges(
  { changes, log }: AppContext,
  { module, instance, leaderProxy }: RunningModule,
  subjectKey?: string,
): Promise<void> {
  if (leaderProxy || !('findOutcome' in instance)) return
  for (const { change, subject, details } of changes.listPending()) {
    if (change.module !== module.name || (subjectKey ?? subject) !== subject) continue
    try {
      const outcome = await (instance as OutcomeSource).findOutcome(change, details)
      if (outcome !== undefined) await changes.settle(change.id, outcome)
    } catch (error) {
      // The change stays pending, and the next round asks again.
      log.debug(error)
    }
  }
}

/** Returns the function that stops the rounds. */
export function watchPendingChanges(ctx: AppContext): () => void {
  if (!ctx.modules.some(({ instance }) => 'findOutcome' in instance)) return () => {}
  let isStopped = false
  async function runRound(): Promise<void> {
    if (ctx.cluster?.isCurrent !== false)
      for (const running of ctx.modules) await settlePendingChanges(ctx, running)
    if (!isStopped) timer = ctx.clock.after(intervalMs, () => void runRound())
  }
  let timer = ctx.clock.after(intervalMs, () => void runRound())
  return () => {
    isStopped = true
    timer.cancel()
  }
}
