/** Applies the schemas of a workflow's input and of its events. */
import { checkEventData } from '@settee/durable/internal'
import type { StandardSchema } from '@settee/kit/internal'
import type { InternalWorkflow } from '../client/workflow-types.ts'
import { decodeValue, encodeInput } from '../values.ts'

export interface Validated {
  /** The output of the schema in a list, if there is a schema. */
  readonly value?: string | undefined
  readonly problem?: string | undefined
}

/** What follows the input in the payload of a later generation. @format */
export interface Handover {
  /** The input is an output of the schema. */
  readonly isParsed: boolean
  /** The pivot of an earlier generation, which binds the parent. */
  readonly pivot?: string
}

/** @param isJson whether an operator may have typed the data. */
export async function validate(
  schema: StandardSchema<unknown>,
  data: unknown,
  isJson: boolean,
): Promise<Validated> {
  const checked = await checkEventData(schema, data, isJson, Infinity)
  try {
    return checked.problem === undefined ? { value: encodeInput(checked.value) } : checked
  } catch {
    return { problem: 'the output of the schema is too large to be stored' }
  }
}

/** Omits the value if the schema has not changed the input. */
export async function validateInput(
  { schema }: InternalWorkflow,
  payload: string,
  generation: number,
): Promise<Validated & { readonly pivot?: string | undefined }> {
  if (!/^(?:~?\[|z)/.test(payload)) return { problem: 'a workflow cannot be started as a job' }
  if (schema === undefined && generation === 0) return {}
  const [input, handover] = decodeValue(payload) as [unknown, Handover?]
  const { isParsed, pivot } = (generation > 0 && handover) || {}
  if (schema === undefined || isParsed === true) return { pivot }
  const validated = await validate(schema, input, true)
  return validated.value === payload ? {} : { ...validated, pivot }
}
