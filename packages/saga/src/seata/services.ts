/** How a ServiceTask calls the objects of the application. */
import { createHash } from 'node:crypto'
import type { Logger } from '@settee/kit'
import type { Step } from '../client/step.ts'
import type { Action } from '../core/graph.ts'
import type { StateJson } from './definition.ts'
import { EngineExecutionException } from './exceptions.ts'
import type { Evaluate } from './expressions.ts'

/** By ServiceName: an object, or a function that makes one for each call, from its {@link Step}. */
export type Services = Readonly<Record<string, object | ((step: Step<unknown>) => object)>>

export interface Uses {
  readonly services: Services
  readonly log: Pick<Logger, 'warn'>
}

/** Alone it is the id of the saga; behind the name of a state, the first `$Sequence` of that. */
export const businessKey = '_business_key_'

/** @param owner the state itself, or the one that it compensates. */
export function callerOf(json: StateJson, input: Evaluate, owner: string): Action['run'] {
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

/** Throws if there is none. Without a step, nothing can be said of a service that is made from one. */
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
    throw new EngineExecutionException(`services have no ${ServiceName}.${ServiceMethod}()`)
  return (...values) => Reflect.apply(method, service, values) as unknown
}

/** The same in each attempt, so that a service can tell a repetition by it. */
function idOf(key: string, count: number): string {
  return createHash('sha256').update(`${count} ${key}`).digest('hex').slice(0, 32)
}
