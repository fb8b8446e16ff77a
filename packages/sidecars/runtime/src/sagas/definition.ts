/** Turns one version of a `Saga` resource into a saga whose steps call routes. */
import type { StepDefaults } from '@settee/durable/internal'
import { isFields } from '@settee/kit/internal'
import { defineSaga, refuse, type Saga, type Step, type Steps } from '@settee/saga/internal'
import { asJsonText } from '../protocol/json.ts'
import { barrierHeaders } from '../transactions/barrier-headers.ts'
import { describeResponse, isSuccess, type CallRoute } from '../transactions/route-call.ts'
import type { RetrySpec, StepSpec, VersionSpec } from './resource.ts'

/**
 * The input and the results are stored as text, so that their numbers keep their digits.
 * @format
 */
export interface StoredJson {
  readonly $json: string
}

type Values = Readonly<Record<string, unknown>>
export type RouteSaga = Saga<StoredJson, Values>

/** @throws SETTEE_SAGA_BAD_OPTION. */
export function defineRouteSaga(name: string, spec: VersionSpec, callRoute: CallRoute): RouteSaga {
  const { version, timeout, stepDefaults } = spec
  const options = {
    version,
    ...(timeout !== undefined && { timeoutMs: timeout }),
    ...(stepDefaults && { stepDefaults: retryOptionsOf(stepDefaults) }),
  }
  let saga = defineSaga(name, options) as unknown as Steps<StoredJson, Values, undefined>
  for (const [index, stepSpec] of spec.steps.entries()) {
    const { app, route, compensate, refusals, kind, money } = stepSpec
    const names = spec.steps.slice(0, index + 1).map((one) => one.name)
    const call = (path: string, values: Values, step: Step) =>
      callRoute({ app, route: path, ...buildRequest(name, stepSpec, names, values, step) })
    saga = saga.step(stepSpec.name, {
      async run(values, step): Promise<StoredJson> {
        const response = await call(route, values, step)
        if (isSuccess(response)) return { $json: toJson(Buffer.from(response.body)) }
        const message = describeResponse(route, response)
        throw refusals.includes(response.status) ? refuse(message) : new Error(message)
      },
      ...(compensate !== undefined && {
        async compensate(values: Values, step: Step) {
          const response = await call(compensate, values, step)
          if (!isSuccess(response)) throw new Error(describeResponse(compensate, response))
        },
      }),
      ...(kind && { kind }),
      ...(money && { money }),
      ...retryOptionsOf(stepSpec),
      ...(stepSpec.timeout !== undefined && { timeoutMs: stepSpec.timeout }),
    })
  }
  return saga
}

function retryOptionsOf({
  maxAttempts,
  retryFor,
  whenExhausted,
  backoff,
}: RetrySpec): StepDefaults {
  return {
    ...(maxAttempts !== undefined && { maxAttempts }),
    ...(backoff && { backoff: { minMs: backoff.min, maxMs: backoff.max } }),
    ...(retryFor !== undefined && { retryForMs: retryFor === 'forever' ? Infinity : retryFor }),
    ...(whenExhausted && { whenExhausted }),
  }
}

function buildRequest(
  saga: string,
  { name, timeout }: StepSpec,
  names: readonly string[],
  values: Values,
  step: Step,
) {
  const results = Object.fromEntries(names.map((one) => [one, values[one]]))
  const head = JSON.stringify({ saga, id: step.id, step: name }).slice(0, -1)
  const body = `${head},"input":${formatValue(values['input'])},"results":${formatResults(results)}}`
  return {
    headers: { 'content-type': 'application/json', ...barrierHeaders(step) },
    body: Buffer.from(body),
    timeoutMs: timeout,
  }
}

/** Returns a JSON object with the result of each step that has one. */
export function formatResults(results: Values): string {
  const fields = Object.entries(results)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${JSON.stringify(name)}:${formatValue(value)}`)
  return `{${fields.join(',')}}`
}

/** An ordinary value comes from an operator's `skip --result`, or from a start in TypeScript. */
function formatValue(value: unknown): string {
  const stored = isFields(value) ? value['$json'] : undefined
  if (typeof stored === 'string' && asJsonText(Buffer.from(stored)) !== undefined) return stored
  const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => unknown }
  return JSON.stringify(value ?? null, (_, one: unknown) =>
    typeof one === 'bigint' ? rawJSON(String(one)) : one,
  )
}

/** The step has succeeded whatever its response contains, so other text becomes a JSON string. */
function toJson(body: Buffer): string {
  return body.length === 0 ? 'null' : (asJsonText(body)?.trim() ?? JSON.stringify(body.toString()))
}
