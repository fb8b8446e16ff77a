/** The events that sagas and workflows wait for. */
import { checkOptionNames, type StandardSchema } from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import { checkName } from './names.ts'

/** An event definition, created by {@link sagaEvent}. */
export interface SagaEvent<Value> {
  readonly name: string
  readonly mayBeUnused?: boolean
  readonly schema?: StandardSchema<Value>
  /** Exists only for type inference, and is never set. */
  readonly type?: Value
}

/**
 * Defines an event that sagas wait for, and the type of its data:
 * `sagaEvent<{ courier: string }>('pickedUp')`. A saga may accept an event that it will never wait
 * for, because the event is late or is a duplicate. Settee then raises an incident, unless
 * `mayBeUnused` is set. A `schema` validates the data when an application sends the event, and
 * again before the saga consumes it, which also covers the events that operators send.
 */
export function sagaEvent<Value = void>(
  name: string,
  options: { readonly mayBeUnused?: boolean; readonly schema?: StandardSchema<Value> } = {},
): SagaEvent<Value> {
  checkName('an event', name)
  checkOptionNames('sagaEvent()', options, { mayBeUnused: true, schema: true }, badOption)
  const { mayBeUnused, schema } = options
  if (schema !== undefined && typeof schema?.['~standard']?.validate !== 'function')
    throw badOption(
      `the schema of event "${name}" must be a Standard Schema, such as one of Valibot or Zod`,
    )
  return { name, ...(mayBeUnused === true && { mayBeUnused }), ...(schema && { schema }) }
}
