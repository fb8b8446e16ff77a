/** Calls the application's service objects for a ServiceTask. */
import { createHash } from 'node:crypto'
import type { Step } from '@settee/durable/internal'
import type { Logger } from '@settee/kit/internal'
import type { Action } from '../core/graph.ts'
import type { StateJson } from './definition.ts'
import { EngineExecutionException } from './exceptions.ts'
import type { Evaluate } from './expressions.ts'

/**
 * Services by ServiceName: an object, or a function that creates one from each call's {@link Step}.
 */
export type Services = Readonly<Record<string, object | ((step: Step<unknown>) => object)>>

export interface Uses {
  readonly services: Services
  readonly log: Pick<Logger, 'warn'>
}

/**
 * The name of the variable that holds the saga's id. Prefixed with a state's name, the variable
 * holds that state's first `$Sequence` value.
 */
export const businessKey = '_business_key_'

/**
 * Creates the `run` function of a state. Do not edit the returned function unnecessarily: its
 * source text is part of the release hash that saga logs store (see `decideUnrecorded`).
 * @param owner the state itself, or the state that it compensates.
 */
export function createServiceCall(json: StateJson, input: Evaluate, owner: string): Action['run'] {
  return (variables, step: Step<Uses>) => {
    const { id, idempotencyKey, undoes, uses } = step
    const keys = { [businessKey]: id, ...(undoes && { [owner + businessKey]: idOf(undoes, 0) }) }
    let count = 0
    const values = input({ ...keys, ...variables }, () =>
      idOf(idempotencyKey, count++),
    ) as unknown[]
    const method = methodOf(json, uses.services, step)!
    if (!json.IsAsync) return method(...values)
    return void Promise.try(method, ...values).catch((error: unknown) =>
      uses.log.warn('a step with IsAsync has failed, and is not repeated', {
        step: idempotencyKey,
        error,
      }),
    )
  }
}

/**
 * Returns the service method, or throws if it is missing. Returns undefined if the service is
 * created per step and no step is given.
 */
export function methodOf(
  { ServiceName, ServiceMethod }: StateJson,
  services: Services,
  step?: Step<unknown>,
): ((...values: unknown[]) => unknown) | undefined {
  const given = Object.hasOwn(services, ServiceName) ? services[ServiceName] : undefined
  if (typeof given === 'function' && step === undefined) return undefined
  const service = Object(typeof given === 'function' ? given(step) : given) as Record<
    string,
    unknown
  >
  const method = service[ServiceMethod]
  if (typeof method !== 'function' || ServiceMethod in Object.prototype)
    throw new EngineExecutionException(`the services have no ${ServiceName}.${ServiceMethod}()`)
  return (...values) => Reflect.apply(method, service, values) as unknown
}

/**
 * Returns a `$Sequence` value. It is identical in every attempt, so that a service can detect a
 * retry.
 */
function idOf(key: string, count: number): string {
  return createHash('sha256').update(`${count} ${key}`).digest('hex').slice(0, 32)
}
