/** The incidents of `access`: refusals, rules that protect nothing, and processes that lag. */
import type { Incident } from '@settee/boot/internal'
import type { UnusedRow } from '../api.ts'
import { describeDecision } from '../core/describe.ts'
import { shortNameOf } from '../core/resource-names.ts'
import { hasKeyPrefix } from '../core/rule-file.ts'
import type { Attempt } from '../core/rule-set.ts'
import { findNewFeature } from '../core/spellings.ts'
import { refusalWindowMs } from '../core/traffic.ts'
import type { RuleName } from '../core/unused-names.ts'
import type { Reports } from '../server/reports.ts'
import type { WarningSources } from './warnings.ts'

const maxRefusalIncidents = 20
/** After it has become the leader, a node waits so long for the traffic of rules that it has inherited. */
const unusedGraceMs = 10 * 60_000
const page = '/access'
/** When each of the incidents about processes began, by kind. */
const beginnings = new WeakMap<Reports, Map<string, number>>()

export function findIncidents(
  sources: WarningSources,
  now: number,
): readonly Omit<Incident, 'module'>[] {
  const [{ reports }, { rules }] = [sources, sources.access.permissions]
  const refusals = new Map<string, Omit<Incident, 'module'>>()
  for (const row of reports.collectTraffic().rows) {
    if (refusals.size === maxRefusalIncidents) break
    if (row.lastRefusedAt === 0 || now - row.lastRefusedAt > refusalWindowMs) continue
    // The incident also ends when the rules allow the attempt.
    const decision = rules.decide(row)
    const { caller, action, refusedSince: since } = row
    const { resource, member } = withoutKey(row)
    const id = `accessRefused ${caller} ${action} ${resource}`
    if (decision.outcome !== 'refused' || refusals.has(id)) continue
    const name = action === 'register' ? shortNameOf(resource) : resource
    const message = describeDecision({ ...row, resource: name, member }, decision)
    const values = { caller, action, resource: name, rule: decision.rule!.path }
    const trafficPage = `${page}?search=${encodeURIComponent(caller.toWellFormed().slice(0, 200))}`
    refusals.set(id, { id, kind: 'accessRefused', message, values, since, page: trafficPage })
  }
  return [
    ...refusals.values(),
    ...findUnusedIncidents(sources, now),
    ...findFormatIncidents(sources),
    ...findInstanceIncidents(reports, now),
  ]
}

/** Viewers and alerts get incidents, and a key is business data. `settee access traffic` shows it. */
function withoutKey({ action, resource, member }: Attempt): Pick<Attempt, 'resource' | 'member'> {
  if (action.endsWith('Keys')) return { resource: resource && '…', member }
  if (!hasKeyPrefix(action)) return { resource, member }
  return { resource: `${/^.*?\|\|/s.exec(resource)?.[0] ?? ''}…`, member: '' }
}

export function toUnusedRows(names: readonly RuleName[]): UnusedRow[] {
  const rows = names.map(({ file, place, written, mistake = '' }) => {
    return [`${file} ${place} ${written}`, { file, place, name: written, mistake }] as const
  })
  return [...new Map(rows).values()].toSorted((a, b) => Number(!a.mistake) - Number(!b.mistake))
}

/** One for each enforced file. */
function findUnusedIncidents(
  { state, reports, audit }: WarningSources,
  now: number,
): Omit<Incident, 'module'>[] {
  const observedSince = reports.collectTraffic().since
  const byFile = Map.groupBy(toUnusedRows(audit.review().unused), ({ file }) => file)
  return [...byFile].flatMap(([file, all]) => {
    const { rules, changedAt: since } = state.files.get(file)!
    const isWaiting = since < observedSince && now - observedSince < unusedGraceMs
    const rows = isWaiting ? all.filter(({ mistake }) => mistake !== '') : all
    if (rules.mode === 'monitor' || rows.length === 0) return []
    const { name, place, mistake } = rows[0]!
    const others =
      rows.length > 1 ? ` The file has ${rows.length} such names; see settee access unused.` : ''
    const message = `${JSON.stringify(name)} in ${place} of access/${file} has matched nothing, so its rule may protect nothing${mistake && `: ${mistake}`}.${others} Correct the file, or if the names are right, run settee access accept-unused ${file}`
    const values = { file, name, place, count: rows.length, hint: mistake && ` (${mistake})` }
    return { id: `accessUnused ${file}`, kind: 'accessUnused', message, values, since, page }
  })
}

/** Files that release 0.2.0 has stored with another meaning. */
function findFormatIncidents({ state }: WarningSources): Omit<Incident, 'module'>[] {
  return [...state.files.values()].flatMap(({ name: file, rules, format, changedAt: since }) => {
    const feature = format === undefined ? findNewFeature(rules) : undefined
    if (feature === undefined || rules.mode === 'monitor') return []
    const message = `access/${file} has ${feature}, which had no effect in the release that stored it. Its denials now apply, but it admits nobody new. Check the file and apply it again`
    const id = `accessOldFile ${file}`
    return { id, kind: 'accessOldFile', message, values: { file }, since, page }
  })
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
