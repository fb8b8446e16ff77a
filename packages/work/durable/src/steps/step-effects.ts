/** Counts what one attempt of a step does through Settee, apart from barriers. */
import { errorsWithin, isDecision, type CallOutcome, type EffectLog } from '@settee/kit/internal'
import { transactionMethod, type CallRecord } from '../core/call-record.ts'

interface MethodCalls {
  /** The calls that may have reached a handler. */
  sentCount: number
  /** Of those, the ones that are running or have succeeded, if the method changes something. */
  effectCount: number
  lostCount: number
  /** The running calls, if the method changes something. */
  runningCount: number
  readonly changesState: boolean
  last: { readonly outcome: CallOutcome; readonly error: unknown } | undefined
}

export class StepEffects implements EffectLog {
  /** Whether the attempt has sent a message, a job, a start or a signal. */
  #hasSent = false
  readonly #methods = new Map<string, MethodCalls>()
  readonly #checkAllowed: (method?: string) => void

  /** @param checkAllowed throws to stop a message, or a call that changes something. */
  constructor(checkAllowed: (method?: string) => void) {
    this.#checkAllowed = checkAllowed
  }

  /** Whether something may have taken effect, whatever error the step has thrown afterwards. */
  get mayHaveEffect(): boolean {
    return this.#hasEffect || this.#methods.values().some(({ lostCount }) => lostCount > 0)
  }

  get #hasEffect(): boolean {
    return this.#hasSent || this.#methods.values().some(({ effectCount }) => effectCount > 0)
  }

  beginSend(): void {
    this.#checkAllowed()
    this.#hasSent = true
  }

  beginCall(name: string, changesState: boolean): (outcome: CallOutcome, error?: unknown) => void {
    if (changesState) this.#checkAllowed(name)
    const calls = this.#methods.getOrInsertComputed(name, () => ({
      sentCount: 0,
      effectCount: 0,
      lostCount: 0,
      runningCount: 0,
      changesState,
      last: undefined,
    }))
    const weight = changesState ? 1 : 0
    calls.sentCount++
    calls.effectCount += weight
    calls.runningCount += weight
    calls.last = undefined
    return (outcome, error) => {
      calls.runningCount -= weight
      if (outcome === 'succeeded') return
      calls.effectCount -= weight
      if (outcome === 'unsent') calls.sentCount--
      if (outcome === 'lost') calls.lostCount += weight
      calls.last = { outcome, error }
    }
  }

  /** Whether the provider has answered the latest call of this method with an error. */
  isRejected(name: string): boolean {
    return this.#methods.get(name)?.last?.outcome === 'rejected'
  }

  /** @param hasOtherWork whether the attempt has used a barrier. */
  describe(thrown: unknown, hasOtherWork: boolean): CallRecord {
    const methods = [...this.#methods]
    const errors = errorsWithin(thrown)
    const sent = methods.filter(([, { sentCount }]) => sentCount > 0)
    const unsent = methods.filter(([, { last }]) => last?.outcome === 'unsent')
    const failed = methods.find(([, { last }]) => last !== undefined && errors.has(last.error))
    const last = failed?.[1].last
    const isDeclined =
      failed !== undefined && last?.outcome === 'rejected' && isDecision(last.error)
    const unconfirmed = methods.find(
      (one) => one[0] !== transactionMethod && isUnconfirmed(one[1], one === failed),
    )
    const isOnlyFailure =
      !hasOtherWork &&
      !this.#hasEffect &&
      methods.every((one) => one === failed || one[1].lostCount === 0)
    return {
      ...(sent.length > 0 && {
        sent: Object.fromEntries(sent.map(([name, { sentCount }]) => [name, sentCount])),
      }),
      ...(unsent.length > 0 && { unsent: unsent.map(([name]) => name) }),
      ...(isDeclined ? { declined: failed[0] } : unconfirmed && { unconfirmed: unconfirmed[0] }),
      ...((hasOtherWork || this.#hasSent) && { hasOtherWork: true }),
      ...(failed !== undefined && isOnlyFailure && { onlyFailure: failed[0] }),
    }
  }
}

/** @param hasEndedAttempt whether the step has thrown the error of the last call. */
function isUnconfirmed(
  { changesState, runningCount, last }: MethodCalls,
  hasEndedAttempt: boolean,
): boolean {
  if (runningCount > 0) return true
  return (
    changesState && (last?.outcome === 'lost' || (hasEndedAttempt && last?.outcome === 'rejected'))
  )
}
