/** The output of the `settee config` commands for applications and rollouts. */
import type { Shown } from '@settee/boot/internal/api'
import {
  formatAge,
  formatInstant,
  formatMs,
  paragraphs,
  renderFields,
} from '@settee/boot/internal/cli'
import { renderKeyChanges, renderTable, section } from '@settee/boot/internal/cli'
import { printable, printableLine, widthOf, type ResponseOf } from '@settee/kit/internal'
import { settingsGroup, type configApi } from '../api.ts'

type Methods = typeof configApi.methods
type ApiResponse<Name extends keyof Methods> = Shown<ResponseOf<Methods[Name]>>
type Rollout = ApiResponse<'advance'>

export function renderApplications(applications: ApiResponse<'applications'>): string {
  return renderTable(applications, {
    columns: {
      application: (one) => one.application,
      namespace: (one) => one.namespace,
      version: (one) => one.version + (one.isRollingOut ? ' (rolling out)' : ''),
      instances: (one) => one.instanceCount,
      applied: (one) => one.appliedCount,
      refused: (one) => one.refusedCount,
    },
    empty: 'No application has settings.',
  })
}

export function renderApplication(
  response: ApiResponse<'show'>,
  request?: { skip?: number },
): string {
  const { application, namespace, version, settings, instances, rollout } = response
  const outsideNote = response.isRollingOut ? ' (previous version)' : ''
  const nextSkip = (request?.skip ?? 0) + instances.length
  return paragraphs(
    renderFields({ application, namespace, version }),
    section('Settings', renderSettings(settings)),
    section(
      'Instances',
      renderTable(instances, {
        columns: {
          instance: (one) => one.id,
          address: (one) => one.ip,
          zone: (one) => one.zone,
          version: (one) => one.version,
          state: (one) => one.state + (one.isInRollout ? ' (in rollout)' : outsideNote),
          since: (one) => formatInstant(one.since),
        },
        empty: '  none',
        note: (one) => one.refusal,
      }),
    ),
    nextSkip < response.instanceCount && `For more instances, add --skip ${nextSkip}.`,
    rollout !== null && section('Rollout', renderRollout(rollout)),
  )
}

/** Values are neither cut nor wrapped, because their spaces and line breaks are significant. */
export function renderSettings(
  settings: readonly Pick<ApiResponse<'show'>['settings'][number], 'key' | 'value' | 'default'>[],
): string {
  const width = Math.max(0, ...settings.map(({ key }) => widthOf(printableLine(key)))) + 4
  const lines = settings.map(({ key, value, default: defaultValue }) => {
    const label = `  ${printableLine(key)}`
    const text = printable(value === null ? `${defaultValue || '""'} (default)` : value || '""')
    return (
      label + ' '.repeat(width - widthOf(label)) + text.replaceAll('\n', `\n${' '.repeat(width)}`)
    )
  })
  return lines.join('\n')
}

export function renderPublished(
  response: ApiResponse<'set'>,
  { dryRun }: { dryRun: boolean },
): string {
  const { version, instanceCount, appliedCount, changes, refusals, warnings = [] } = response
  const progress =
    instanceCount === 0 ? '' : `, applied by ${appliedCount} of ${instanceCount} instances`
  return [
    dryRun ? 'Nothing was changed.' : `Now at version ${version}${progress}.`,
    ...renderKeyChanges(changes),
    ...refusals.map((refusal) => printableLine(`Refused by ${refusal}`)),
    ...warnings.map((warning) => printableLine(`Warning: ${warning}`)),
  ].join('\n')
}

export function renderRemoved(
  response: ApiResponse<'remove'>,
  request: { dryRun: boolean; group?: string },
): string {
  const { group = settingsGroup } = request
  const isStopped = group === settingsGroup && response.instanceCount === 0
  return paragraphs(
    renderPublished(response, request),
    isStopped && 'The application stays listed. If it is retired, use settee config forget.',
  )
}

export function renderForgotten(
  { changes }: ApiResponse<'forget'>,
  { dryRun }: { dryRun: boolean },
): string {
  const outcome = 'The application is forgotten. It is listed again if an instance starts.'
  return [dryRun ? 'Nothing was changed.' : outcome, ...renderKeyChanges(changes)].join('\n')
}

const rolloutLabels = {
  running: 'running',
  released: 'published to all instances',
  takenBack: 'rolled back',
  aborted: 'aborted',
}

export function renderRollout(rollout: Rollout): string {
  const { version, state, reason, steps, step, shareOf } = rollout
  const fields = renderFields({
    version,
    state: rolloutLabels[state] + (rollout.isAcknowledged ? ' (acknowledged)' : ''),
    reason,
    steps: `${steps.map((percent, index) => (index === step ? `[${percent} %]` : `${percent} %`)).join(', ')} of ${shareOf}`,
    since: formatInstant(rollout.since),
    advances: rollout.manual ? 'manually' : `after ${formatAge(rollout.holdMs)} without problems`,
    addresses: rollout.atAddresses,
    labels: rollout.withLabels,
    zone: rollout.inZone,
    'new values': describeTraffic(rollout.tried),
    'old values': describeTraffic(rollout.control),
  })
  return [fields, ...renderKeyChanges(rollout.changes)].join('\n')
}

function describeTraffic({ callCount, errorCount, sumMs }: Rollout['tried']): string {
  if (callCount === 0) return 'no calls'
  return `${callCount} calls, ${errorCount} failed, mean latency ${formatMs(sumMs / callCount)}`
}
