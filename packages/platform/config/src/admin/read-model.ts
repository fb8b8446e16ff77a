/** Builds the views, incidents and timeline events of documents, instances and rollouts. */
import type { Incident, TimelineEvent } from '@settee/boot/internal'
import type { ApplicationRow, ApplicationView, DocumentRow, InstanceRow } from '../api.ts'
import { instancePageSize, type Release, type RolloutView, type VersionRow } from '../api.ts'
import { isAcknowledged, isInRollout } from '../core/rollout.ts'
import { noTraffic } from '../core/traffic.ts'
import { versionOf, type Document, type Version } from '../core/store.ts'
import {
  describeRefusal,
  stateOf,
  type InstanceTracker,
  type Session,
} from '../server/instance-tracker.ts'
import type { Components } from '../server/components.ts'
import {
  contentOf,
  declarationOf,
  diffContent,
  isSettings,
  parseValues,
  showValue,
} from '../server/values.ts'

const maxListedRefusals = 10

export function acknowledgementsOf(
  tracker: InstanceTracker,
  document: Document,
  isCounted: (applied: Session) => boolean = () => true,
): Omit<Release, 'version' | 'changes'> {
  const sessions = tracker.sessionsOf(document.key)
  const { applied = [], refused = [] } = Object.groupBy(sessions, (one) => stateOf(document, one))
  return {
    instanceCount: sessions.length,
    appliedCount: applied.filter(isCounted).length,
    refusedCount: refused.length,
    refusals: refused.slice(0, maxListedRefusals).map((one) => describeRefusal(one, one.refusal)),
  }
}

export function summarize({ tracker }: Components, document: Document): ApplicationRow {
  const { key, version, rollout } = document
  const { refusals: _refusals, ...counts } = acknowledgementsOf(tracker, document)
  const isRollingOut = rollout?.state === 'running'
  return { application: key.dataId, namespace: key.namespace, version, ...counts, isRollingOut }
}

export function describeApplication(
  components: Components,
  document: Document,
  skip: number,
): ApplicationView {
  const values = parseValues(contentOf(document))
  const undeclaredSetting = { default: '', type: '', summary: '', schema: null }
  const instances = components.tracker.sessionsOf(document.key).map((session): InstanceRow => {
    const { instance, applied, refusal, since } = session
    const { id, ip, zone, labels } = instance
    const status = { state: stateOf(document, session), version: applied.version }
    const isMember = isInRollout(document.rollout, instance)
    return { id, ip, ...status, isInRollout: isMember, zone, labels, refusal, since }
  })
  return {
    ...summarize(components, document),
    settings: Object.keys({ ...document.declared, ...values })
      .toSorted()
      .map((key) => ({
        key,
        value: showValue(document, key, values[key]),
        ...(declarationOf(document, key) ?? undeclaredSetting),
      })),
    instances: instances
      .toSorted((a, b) => Number(a.state === 'applied') - Number(b.state === 'applied'))
      .slice(skip, skip + instancePageSize),
    rollout: document.rollout === undefined ? null : describeRollout(components, document),
  }
}

/** Builds the view of a document's rollout. The document must have a rollout. */
export function describeRollout({ rollouts }: Components, document: Document): RolloutView {
  const { version, state, reason, step, since, plan, before: baselineTraffic } = document.rollout!
  const { minCalls: _calls, maxErrorRise: _errors, maxLatencyRise: _latency, ...visiblePlan } = plan
  const { base, content } = versionOf(document, version)!
  const monitor = rollouts.monitorOf(document)
  const wasAcknowledged = isAcknowledged(document.rollout!)
  return {
    version,
    state: wasAcknowledged ? 'takenBack' : state,
    isAcknowledged: wasAcknowledged,
    reason: state === 'running' ? (monitor?.verdict.reason ?? '') : reason,
    step,
    since,
    ...visiblePlan,
    changes: diffContent(document, contentOf(document, base), content),
    tried: monitor?.memberTraffic ?? noTraffic,
    control: monitor?.baseline ?? baselineTraffic,
  }
}

export function describeDocument({ key }: Document, { version, type, at }: Version): DocumentRow {
  return { dataId: key.dataId, group: key.group, namespace: key.namespace, version, type, at }
}

export function listVersions(document: Document): readonly VersionRow[] {
  const stateOfVersion = ({ version, content, isTakenBack }: Version): VersionRow['state'] => {
    if (isTakenBack) return 'takenBack'
    if (content === null) return 'removed'
    if (version === document.version) return 'current'
    return version > document.version ? 'rollingOut' : 'former'
  }
  return document.versions.toReversed().map((one) => {
    const { version, at, by, why } = one
    return { version, at, state: stateOfVersion(one), by, why }
  })
}

export function describeLostState(document: Document): string {
  return (
    `instances of "${document.key.dataId}" have settings that the control plane has lost; recover ` +
    `them with ${formatCommand('adopt', document)}, or overwrite them with settee config replace`
  )
}

export function formatCommand(verb: string, { key: { dataId, namespace } }: Document): string {
  const namespaceFlag = namespace === 'default' ? '' : ` --namespace ${namespace}`
  return `settee config ${verb} ${dataId}${namespaceFlag}`
}

function pagePathOf({ key: { dataId, namespace } }: Document): string {
  const query = namespace === 'default' ? '' : `?namespace=${encodeURIComponent(namespace)}`
  return `/config/${encodeURIComponent(dataId)}${query}`
}

export function findIncidents(
  { tracker, rollouts }: Components,
  document: Document,
): Omit<Incident, 'module'>[] {
  const { key, rollout } = document
  const application = key.dataId
  const incidents: Omit<Incident, 'module'>[] = []
  const addIncident = (kind: string, since: number, reason: string, message: string): void => {
    const values = { application, version: rollout?.version ?? document.version, reason }
    const id = `${kind}:${key.namespace}:${application}`
    incidents.push({ id, kind, message, values, since, page: pagePathOf(document) })
  }
  const verdict = rollouts.monitorOf(document)?.verdict
  const subject = `version ${rollout?.version} of "${application}"`
  if (rollout?.state === 'takenBack') {
    const remedy = `publish a corrected version, or acknowledge the rollback with ${formatCommand('abort', document)}`
    const { since, reason } = rollout
    addIncident(
      'takenBack',
      since,
      reason,
      `${subject} was rolled back automatically: ${reason}; ${remedy}`,
    )
  } else if (rollout?.state === 'running' && verdict?.kind === 'unproven') {
    const remedy = `wait, abort the rollout, or continue it with ${formatCommand('advance', document)}`
    const { reason } = verdict
    addIncident(
      'unproven',
      rollout.since,
      reason,
      `${subject} has not passed the health gate: ${reason}; ${remedy}`,
    )
  }
  const { ahead, refused } = Object.groupBy(tracker.sessionsOf(key), (one) =>
    stateOf(document, one),
  )
  if (ahead?.[0]) addIncident('stateLost', ahead[0].since, '', describeLostState(document))
  if (refused?.[0]) {
    const reason = describeRefusal(refused[0], refused[0].refusal)
    const cause = `the settings of "${application}" were refused by ${refused.length === 1 ? '1 instance' : `${refused.length} instances`}`
    addIncident(
      'refused',
      refused[0].since,
      reason,
      `${cause} (${reason}); fix the cause, or revert the settings`,
    )
  }
  return incidents
}

/** Returns the timeline events for the versions of a document. */
export function listTimelineEvents(document: Document): readonly TimelineEvent[] {
  const page = isSettings(document) ? pagePathOf(document) : ''
  return listVersions(document).map(({ version, at, state, by, why }) => {
    const kind = state === 'current' || state === 'former' ? 'released' : state
    const message = `version ${version} by "${by}" ${timelinePhrases[kind]}`
    return { at, kind, message, subject: document.key.dataId, why, values: { version, by }, page }
  })
}

const timelinePhrases = {
  released: 'was published',
  rollingOut: 'is being rolled out',
  takenBack: 'was rolled back',
  removed: 'removed the document',
}
