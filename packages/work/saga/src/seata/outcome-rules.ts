/**
 * Applies a state's Status, Output, Retry and Catch rules to its outcome, in the same way as
 * Seata's ServiceTaskHandlerInterceptor and SpringBeanServiceInvoker.
 */
import { classifyMistake, maxErrorLength, type CallResult } from '@settee/durable/internal/core'
import { describeError } from '@settee/kit/internal'
import type { Ending, Status } from '../core/graph.ts'
import type { StateJson } from './definition.ts'
import {
  EngineExecutionException,
  hasCode,
  matcherOf,
  matchesEveryError,
  networkExceptions,
  type Matcher,
} from './exceptions.ts'
import { Expressions, type Evaluate } from './expressions.ts'

const statuses = { SU: 'succeeded', FA: 'failed', UN: 'unknown' } as const

export class OutcomeRules {
  readonly #json: StateJson
  readonly #exceptions: Readonly<Record<string, Matcher>>
  /**
   * The status of a failure that no rule classifies. It is `failed` for a query, because a query
   * changes nothing, and `unknown` otherwise.
   */
  readonly #fallbackStatus: Status
  readonly #rules: readonly (readonly [
    fits: (outcome: CallResult) => boolean,
    status: Status,
    isOfException: boolean,
  ])[]
  readonly #outputs: readonly (readonly [string, Evaluate])[]

  constructor(
    json: StateJson,
    isForUpdate: boolean,
    exceptions: Readonly<Record<string, Matcher>>,
  ) {
    this.#json = json
    this.#exceptions = exceptions
    this.#fallbackStatus = isForUpdate ? 'unknown' : 'failed'
    this.#rules = Object.entries(json.Status).map(([text, code]) => [
      this.#compileRule(text),
      statuses[code],
      text.startsWith('$Exception'),
    ])
    this.#outputs = Object.entries(json.Output).map(([key, one]) => [
      key,
      new Expressions().template(one),
    ])
  }

  /** Classifies one call of a service. */
  attempt(outcome: CallResult, earlierAttempts: readonly Ending[]): Ending {
    const ending = this.#classifyAttempt(outcome, earlierAttempts)
    // Even if this attempt had no effect, an earlier attempt may have taken effect.
    const mayHaveEarlierEffect =
      ending.status === 'failed' && earlierAttempts.some(({ status }) => status !== 'failed')
    return mayHaveEarlierEffect ? { ...ending, status: this.#fallbackStatus } : ending
  }

  #classifyAttempt(outcome: CallResult, earlierAttempts: readonly Ending[]): Ending {
    if ('result' in outcome)
      return this.#json.IsAsync ? { status: 'succeeded' } : this.result(outcome.result)
    const { error } = outcome
    if (error instanceof EngineExecutionException) return { status: 'failed', error: error.message }
    if (hasCode(error, 'SETTEE_SAGA_REFUSED')) return { ...this.error(error), status: 'failed' }
    const mistake = classifyMistake(error, earlierAttempts, [])
    if (mistake !== undefined && !this.#expects(error)) return mistake
    const ending = { ...this.error(error), ...this.#retry(error, earlierAttempts) }
    // After a timeout the call may still be running, so ignore the Status rules, even if a rule
    // such as `#root == null` matches.
    if (hasCode(error, 'SETTEE_SAGA_TIMEOUT')) return { ...ending, status: this.#fallbackStatus }
    const hadNoEffect =
      hasCode(error, 'ECONNREFUSED') && (this.#matchStatusRule(outcome) ?? 'failed') === 'failed'
    return hadNoEffect ? { ...ending, status: 'failed' } : ending
  }

  /** Whether a Catch rule singles the error out, unlike one for `java.lang.Throwable`. */
  #expects(error: unknown): boolean {
    const names = this.#json.Catch.flatMap(({ Exceptions }) => Exceptions)
    return this.#matchesException(
      names.filter((name) => !matchesEveryError(name)),
      error,
    )
  }

  /** @param defaultStatus the status if no rule matches. */
  result(result: unknown = null, defaultStatus?: Status): Ending {
    try {
      const status = this.#matchStatusRule({ result }) ?? defaultStatus
      if (status === undefined && this.#rules.length > 0)
        throw new EngineExecutionException('no Status rule matches the result')
      const writes =
        result === null ? [] : this.#outputs.map(([key, get]) => [key, get(result)] as const)
      return { status: status ?? 'succeeded', writes: Object.fromEntries(writes) }
    } catch (error) {
      return { status: this.#fallbackStatus, error: describeError(error, maxErrorLength) }
    }
  }

  error(error: unknown): Ending {
    const catchRule = this.#json.Catch.find(({ Exceptions }) =>
      this.#matchesException(Exceptions, error),
    )
    const matchedStatus = this.#matchStatusRule({ error })
    // A rule such as `#root == null` also matches after an exception, but only an `$Exception` rule
    // can establish that the call had no effect.
    const status =
      (matchedStatus === 'failed' ? this.#matchStatusRule({ error }, true) : matchedStatus) ??
      this.#fallbackStatus
    return {
      status,
      error: describeError(error, maxErrorLength),
      ...(catchRule && { next: catchRule.Next }),
    }
  }

  /**
   * Each Retry rule counts its own retries, and the count is reset when forward recovery retries
   * the step. MaxAttempts does not include the first attempt.
   */
  #retry(error: unknown, earlierAttempts: readonly Ending[]): Pick<Ending, 'rule' | 'retryMs'> {
    const rule = this.#json.Retry.findIndex(({ Exceptions }) =>
      this.#matchesException(Exceptions.length > 0 ? Exceptions : networkExceptions, error),
    )
    if (rule < 0) return {}
    const { MaxAttempts, IntervalSeconds, BackoffRate } = this.#json.Retry[rule]!
    const currentAttempts = earlierAttempts.slice(
      earlierAttempts.findLastIndex((one) => one.rule === undefined) + 1,
    )
    const count = currentAttempts.filter((one) => one.rule === rule).length
    if (count >= MaxAttempts) return {}
    return {
      rule,
      retryMs: Math.round(1000 * IntervalSeconds * (count === 0 ? 1 : BackoffRate * count)),
    }
  }

  #matchStatusRule(outcome: CallResult, onlyExceptions = false): Status | undefined {
    return this.#rules.find(
      ([matches, , isExceptionRule]) => (isExceptionRule || !onlyExceptions) && matches(outcome),
    )?.[1]
  }

  #matchesException(names: readonly string[], error: unknown): boolean {
    return matcherOf(names, this.#exceptions)(error)
  }

  #compileRule(text: string): (outcome: CallResult) => boolean {
    const name = /^\$Exception[.{]([^}]+)\}?$/.exec(text)?.[1]
    if (name !== undefined)
      return (outcome) => 'error' in outcome && this.#matchesException([name], outcome.error)
    const condition = new Expressions().condition(text)
    return (outcome) => {
      if ('result' in outcome) return condition(outcome.result)
      try {
        return condition(null)
      } catch {
        // The condition reads a property of the result, but a call that threw has no result.
        return false
      }
    }
  }
}
