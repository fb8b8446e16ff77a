/** The incidents of `access`: recent refusals, and processes that do not follow the control plane. */
import type { Incident } from '@settee/boot/internal'
import { describeDecision } from '../core/describe.ts'
import type { RuleSet } from '../core/rule-set.ts'
import { refusalWindowMs } from '../core/traffic.ts'
import type { Reports } from '../server/reports.ts'

const maxRefusalIncidents = 20
const page = '/access'
/** When each of the incidents about processes began, by kind. */
const beginnings = new WeakMap<Reports, Map<string, number>>()

export function findIncidents(
  reports: Reports,
  rules: RuleSet,
  now: number,
): readonly Omit<Incident, 'module'>[] {
  const refusals = new Map<string, Omit<Incident, 'module'>>()
  for (const row of reports.collectTraffic().rows) {
    if (refusals.size === maxRefusalIncidents) break
    if (row.lastRefusedAt === 0 || now - row.lastRefusedAt > refusalWindowMs) continue
    // The incident also ends when the rules allow the attempt.
    const decision = rules.decide(row)
    const { caller, action, resource, refusedSince: since } = row
    const id = `accessRefused ${caller} ${action} ${resource}`
    if (decision.outcome !== 'refused' || refusals.has(id)) continue
    const values = { caller, action, resource, files: [...decision.rule!.files].join(', ') }
    const message = describeDecision(row, decision)
    refusals.set(id, { id, kind: 'accessRefused', message, values, since, page })
  }
  return [...refusals.values(), ...findInstanceIncidents(reports, now)]
}

function findInstanceIncidents(reports: Reports, now: number): Omit<Incident, 'module'>[] {
  const byState = Map.groupBy(reports.listInstances(), ({ state }) => state)
  const [previous, current] = [beginnings.get(reports), new Map<string, number>()]
  beginnings.set(reports, current)
  return (['ahead', 'refused'] as const).flatMap((state) => {
    const instances = byState.get(state)
    if (instances === undefined) return []
    const [{ application, problem }, count] = [instances[0]!, instances.length]
    const subject = `${count} of the processes, such as "${application}",`
    const [kind, message] =
      state === 'ahead'
        ? [
            'accessLost',
            `${subject} have access rules or revocations that this control plane has lost, and keep them. Apply the rules and repeat the revocations, then run settee access publish`,
          ]
        : ['accessUnreadable', `${subject} cannot read the current access rules: ${problem}`]
    const since = previous?.get(kind) ?? now
    current.set(kind, since)
    return { id: kind, kind, message, values: { count, application, problem }, since, page }
  })
}
