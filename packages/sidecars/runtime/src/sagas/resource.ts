/** Reads the resources of the kind `Saga`. */
import { messageOf, parseDuration } from '@settee/kit/internal'
import * as v from 'valibot'
import type { Resource } from '../config/model.ts'
import { formerNameOf, numericName } from '../config/spec-values.ts'
import { readSpec, routeSchema } from '../transactions/resource-spec.ts'

/** A unit is required, because a bare number could mean seconds or milliseconds. */
const duration = v.pipe(
  v.string('expected a duration such as 30s'),
  v.regex(/[a-z]$/, 'expected a duration such as 30s'),
  v.rawTransform(({ dataset, addIssue, NEVER }) => {
    try {
      return parseDuration('the duration', dataset.value)
    } catch (error) {
      addIssue({ message: messageOf(error) })
      return NEVER
    }
  }),
)

const retryPolicy = v.strictObject({
  maxAttempts: v.optional(v.number()),
  retryFor: v.optional(
    v.union([v.literal('forever'), duration], 'expected a duration such as 6h, or forever'),
  ),
  whenExhausted: v.optional(v.picklist(['fail', 'wait'])),
  backoff: v.optional(v.strictObject({ min: duration, max: duration })),
})

const step = v.strictObject({
  name: v.string(),
  /** Default: this application. */
  app: v.optional(v.pipe(v.string(), v.nonEmpty())),
  route: routeSchema,
  compensate: v.optional(routeSchema),
  kind: v.optional(v.picklist(['compensable', 'pivot', 'retriable', 'query'])),
  money: v.optional(v.picklist(['debit', 'credit'])),
  refusals: v.optional(
    v.array(v.pipe(v.number(), v.integer(), v.minValue(400), v.maxValue(499))),
    [],
  ),
  timeout: v.optional(duration),
  ...retryPolicy.entries,
})

const versionFields = {
  version: v.optional(v.union([v.string(), v.number(), numericName]), '1'),
  timeout: v.optional(duration),
  stepDefaults: v.optional(retryPolicy),
  steps: v.pipe(v.array(step), v.nonEmpty('expected at least one step')),
}
const version = v.strictObject(versionFields)
const saga = v.strictObject({ ...versionFields, formerVersions: v.optional(v.array(version), []) })

export type RetrySpec = v.InferOutput<typeof retryPolicy>
export type StepSpec = v.InferOutput<typeof step>
type WrittenVersion = v.InferOutput<typeof version>
export type VersionSpec = WrittenVersion & { version: string }

export interface SagaSpec {
  readonly resource: Resource
  /** New sagas use the first version. The others only finish their open sagas. */
  readonly versions: readonly VersionSpec[]
}

/** @throws SETTEE_RUNTIME_BAD_OPTION. */
export function readSagaSpecs(resources: readonly Resource[]): SagaSpec[] {
  return resources
    .filter(({ kind }) => kind === 'Saga')
    .map((resource) => {
      const { formerVersions, ...current } = readSpec(resource, saga)
      return { resource, versions: nameVersions([current, ...formerVersions]) }
    })
}

/** Sagas that an earlier release has started in the version `1.10` are open under the name `1.1`. */
function nameVersions(written: readonly WrittenVersion[]): VersionSpec[] {
  const versions = written.map((one) => ({ ...one, version: String(one.version) }))
  for (const one of written) {
    const former = formerNameOf(one.version)
    if (former !== undefined && !versions.some((other) => other.version === former))
      versions.push({ ...one, version: former })
  }
  return versions
}
