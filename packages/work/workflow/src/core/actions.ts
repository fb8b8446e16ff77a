/** Applies or refuses cancellations and the actions of operators. */
import { stepMessages, undoSuffix } from '@settee/durable/internal/text'
import { messageCatalog } from '../message-catalog.ts'
import type { Agenda } from './agenda.ts'
import type { Compensations } from './compensations.ts'
import type { Signal } from './entries.ts'
import type { Mailbox } from './mailbox.ts'
import { hasSucceeded, type Operation } from './operation.ts'
import { findRetryPoints } from './retry-points.ts'
import type { Steps } from './steps.ts'
import { findWithdrawals } from './withdrawals.ts'

const maxReasonLength = 500

export class Actions {
  readonly #agenda: Agenda
  readonly #steps: Steps
  readonly #mailbox: Mailbox
  readonly #compensations: Compensations

  constructor(agenda: Agenda, steps: Steps, mailbox: Mailbox, compensations: Compensations) {
    this.#agenda = agenda
    this.#steps = steps
    this.#mailbox = mailbox
    this.#compensations = compensations
  }

  apply(action: Signal, index: number): void {
    const { host } = this.#agenda
    // The next generation gets the cancellation.
    if (action.order === 'cancel' && host.history.close?.how === 'continued') return
    const refusal = this.#applyOrRefuse(action, index)
    if (host.history.processed.has(index)) return
    host.add({ is: 'processed', signal: index, ...(refusal !== undefined && { refusal }) })
  }

  /** Like the methods that it calls, this returns the reason of a refusal. */
  #applyOrRefuse(action: Signal, index: number): string | undefined {
    const { order, key = '' } = action
    if (order === 'cancel') return this.#cancel(action, index)
    if (order === 'dismiss') return this.#dismiss(index)
    if (order === 'withdraw') return this.#withdraw(key, index)
    if (order !== 'retry' && order !== 'skip') return `the action "${order}" is unknown`
    const { host } = this.#agenda
    const operation = host.history.find(key)
    if (operation === undefined) return `the workflow has no step "${key}"`
    if (host.running.has(key)) return `step "${key}" is running`
    if (order === 'skip') return this.#skip(operation, key, action.value)
    if (key === operation.key && !host.history.open.has(operation))
      return action.isRepeat
        ? `step "${key}" has ended in the meantime`
        : this.#rewind(action, index)
    if (!this.#isStuck(operation, key)) return `step "${key}" is not waiting for a retry`
    if (key !== operation.key) return this.#compensations.retry(operation, index)
    const isLoser = !host.history.pivots.has(key) && host.isDormant(operation)
    if (action.isRepeat && isLoser && !this.#agenda.problems.has(key))
      return `the workflow no longer waits for step "${key}"`
    this.#steps.retryNow(operation, key)
    return undefined
  }

  #cancel({ key, by, value, isFromParent }: Signal, signal: number): string | undefined {
    const { host } = this.#agenda
    const { cancellation, pivots, run } = host.history
    if (isFromParent && run?.requestHash !== undefined) return 'it was meant for an earlier run'
    const named = by === undefined ? undefined : pivots.get(key ?? '')
    const releasesChildren = named?.begin.kind === 'child'
    const refusal = cancellation === undefined ? this.#findCancelRefusal(named) : undefined
    if (refusal !== undefined) return refusal
    if (releasesChildren) host.add({ is: 'processed', signal, releasesChildren })
    if (cancellation !== undefined) return undefined
    const reason = (typeof value === 'string' ? value : '').slice(0, maxReasonLength)
    host.add({ is: 'cancel', signal, reason, ...(host.isBlocked && { isForced: true }) })
    return undefined
  }

  /** @param named the pivot that an operator has set aside. One child stands for all children. */
  #findCancelRefusal(named: Operation | undefined): string | undefined {
    const { close, finish, pivots } = this.#agenda.host.history
    if (finish !== undefined || close?.how === 'returned') return 'the workflow has ended'
    for (const pivot of pivots.values()) {
      const isDenied =
        pivot.begin.kind === 'child'
          ? named?.begin.kind === 'child'
          : pivot === named && pivot.outcome?.status === 'unknown'
      if (!isDenied) return messageCatalog.format('workflow.pivotMayHaveEffect', { key: pivot.key })
    }
    return undefined
  }

  #dismiss(index: number): string | undefined {
    const { host } = this.#agenda
    const { invalid } = this.#mailbox
    if (invalid.size === 0 && this.#agenda.requests?.dismiss() === true) return undefined
    if (invalid.size === 0 && host.history.isOverdue) host.add({ is: 'overdue', isLifted: true })
    else if (invalid.size === 0) {
      const dismissed = host.listUnread().map(({ key }) => key)
      if (dismissed.length === 0) return 'the workflow has no invalid events'
      host.add({ is: 'processed', signal: index, dismissed })
    }
    const refusal = stepMessages.format('saga.eventDismissed')
    for (const signal of invalid.keys()) host.add({ is: 'processed', signal, refusal })
    invalid.clear()
    return undefined
  }

  #withdraw(event: string, signal: number): string | undefined {
    const { host } = this.#agenda
    const earlier = host.signals.slice(0, signal)
    const { index, wait } = findWithdrawals(host.history, earlier, host.isBlocked).get(event) ?? {}
    if (index === undefined) return messageCatalog.format('workflow.notWithdrawable', { event })
    if (wait !== undefined) {
      const [runningKey] = host.running
      if (runningKey !== undefined) return `step "${runningKey}" is running`
      host.add({ is: 'rewind', key: wait, signal })
    }
    const refusal = messageCatalog.format('workflow.eventWithdrawn')
    host.add({ is: 'processed', signal: index, refusal })
    return undefined
  }

  #skip(operation: Operation, key: string, result: unknown): string | undefined {
    const [{ host }, mayEnd] = [this.#agenda, this.#agenda.mayEnd(operation)]
    if (operation.begin.kind === 'sleep' && host.history.open.has(operation) && mayEnd)
      host.add({ is: 'end', key: operation.key, status: 'succeeded' })
    else if (this.#isStuck(operation, key))
      host.add({ is: 'outcome', key, status: 'skipped', value: host.encode(result) })
    else return `step "${key}" is not waiting for a retry, so it cannot be skipped`
    return undefined
  }

  /** Whether the step or compensation `key` has failed, and may get another attempt. */
  #isStuck(operation: Operation, key: string): boolean {
    const { host, problems } = this.#agenda
    if (problems.has(key)) return true
    const isUndo = key.endsWith(undoSuffix)
    // A wake applies the actions before the compensation continues and reports this problem.
    if (isUndo && host.history.isCompensating && !host.hasCompensation(operation))
      return this.#steps.needsCompensation(operation)
    const outcome = (isUndo ? operation.undoAttempts : operation.attempts).at(-1)?.outcome
    if (outcome === undefined || hasSucceeded(outcome)) return false
    if (isUndo) return true
    if (operation.undoAttempts.length > 0 || this.#steps.isStopped(operation)) return false
    return host.history.open.has(operation)
  }

  #rewind({ key = '', failedKey }: Signal, signal: number): string | undefined {
    const { host } = this.#agenda
    const [runningKey] = host.running
    if (runningKey !== undefined) return `step "${runningKey}" is running`
    const refusal = findRetryPoints(host.history).get(key) ?? `"${key}" is not a step that has run`
    if (refusal !== '') return refusal
    host.add({ is: 'rewind', key, signal, failedKey })
    return undefined
  }
}
