/**
 * What an instance reports about itself, as the entry `system` of a `report` message. It sends
 * `status` on each new connection and after each change, and `startup` once per connection.
 */
import type { ShownBy } from '@settee/boot/internal/api'
import * as v from 'valibot'

/** The key of the entry in `reports`. No application can have another module of this name. */
export const statusReportKey = 'system'

/** The sender shortens its report to these limits, and the receiver refuses a longer one. */
export const statusLimits = {
  maxNameLength: 256,
  maxMessageLength: 1000,
  /** Applies separately to incidents, listeners, stages, and reasons for not being ready. */
  maxEntries: 20,
  maxStepsPerStage: 200,
  maxValues: 8,
} as const

const name = v.pipe(v.string(), v.maxLength(statusLimits.maxNameLength))
const message = v.pipe(v.string(), v.maxLength(statusLimits.maxMessageLength))
/** The upper limit keeps every time that is derived from it a valid date. */
const nonNegative = v.pipe(v.number(), v.minValue(0), v.maxValue(1e14))
const listOf = <Item extends v.GenericSchema>(item: Item, max: number = statusLimits.maxEntries) =>
  v.pipe(v.array(item), v.maxLength(max))

/** `offsetMs` is the time from the beginning of the start. */
const stepFields = { name, offsetMs: nonNegative, durationMs: nonNegative }

/** What each stage of an instance's start cost. The steps of a stage are modules or checks. */
export const Startup = v.object({
  durationMs: nonNegative,
  stages: listOf(
    v.object({
      ...stepFields,
      /** `type` is `Module`, `HealthChecker` (a readiness check) or `ReadinessCheckCallback` (`open`). */
      steps: listOf(v.object({ ...stepFields, type: name }), statusLimits.maxStepsPerStage),
      /** The number of steps that were left out. They are the fastest of the stage. */
      omittedStepCount: nonNegative,
    }),
  ),
})
export type Startup = ShownBy<typeof Startup>

/** The kind and values of an incident, with which the console translates it. */
const Translatable = v.object({
  kind: name,
  values: v.pipe(v.record(name, message), v.maxEntries(statusLimits.maxValues)),
})

const Status = v.object({
  notReadyReasons: listOf(v.object({ module: name, message })),
  /** The addresses on which the instance listens. */
  listeners: listOf(name),
  /** The oldest incidents. `since` is by the clock of the instance. */
  incidents: listOf(
    v.object({
      id: name,
      module: name,
      message,
      since: nonNegative,
      translatable: v.optional(Translatable),
    }),
  ),
  omittedIncidentCount: nonNegative,
})
export type Status = ShownBy<typeof Status>

export const StatusReport = v.object({
  /** The clock of the instance, with which the control plane converts times to its own clock. */
  now: nonNegative,
  uptimeMs: nonNegative,
  status: Status,
  startup: v.optional(Startup),
})
export type StatusReport = ShownBy<typeof StatusReport>
