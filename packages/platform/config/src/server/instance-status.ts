/** What the control plane knows about a connected instance from its reports. It is not stored. */
import type { Instance } from '@settee/boot/internal'
import * as v from 'valibot'
import { StatusReport, type Startup, type Status } from '../protocol/status.ts'

/** All times are by the clock of the control plane. */
export interface ReportedStatus extends Status {
  readonly startedAt: number
  /** Undefined until the instance has finished its start. */
  readonly startup: Startup | undefined
}

export interface ConnectedInstance {
  readonly instance: Instance
  readonly connectedAt: number
  /** Undefined before the first report. */
  status?: ReportedStatus | undefined
  /** Why the last report was refused. `status` is then the last valid one. */
  statusProblem?: string | undefined
}

/** Validates a report, and updates the status of the instance. */
export function recordStatus(target: ConnectedInstance, report: unknown, now: number): void {
  const { issues, output } = v.safeParse(StatusReport, report, { abortEarly: true })
  target.statusProblem =
    issues && `${v.getDotPath(issues[0]) ?? 'the report'} must be ${issues[0].expected}`
  if (issues !== undefined) return
  const { status: previous } = target
  const incidents = output.status.incidents.map((incident) => {
    const known = previous?.incidents.find(
      ({ id, module }) => id === incident.id && module === incident.module,
    )
    const ageMs = incident.since === 0 ? 0 : Math.max(output.now - incident.since, 0)
    return { ...incident, since: known?.since ?? now - ageMs }
  })
  target.status = {
    ...output.status,
    incidents,
    startedAt: previous?.startedAt ?? Math.round(now - output.uptimeMs),
    startup: output.startup ?? previous?.startup,
  }
}
