/**
 * Shows the progress of a rollout, the measurements of the health gate, and the operator's actions.
 */
import { Facts, Label, Panel, ReasonDialog, RecordTable } from '@settee/console/internal/web'
import {
  useServerNow,
  useModuleMessage,
  useMessages,
  type Column,
} from '@settee/console/internal/web'
import { capitalize } from '@settee/console/internal/messages'
import type { ReactNode } from 'react'
import type { RolloutView } from '../src/api.ts'
import { config, labelOf } from './api.ts'
import { pageMessages } from './page-messages.ts'
import { Difference } from './publish-dialog.tsx'

const tones = { running: 'active', released: 'good', takenBack: 'bad', aborted: 'calm' } as const

function actionsOf({
  state,
  step,
  steps,
  isAcknowledged,
}: RolloutView): readonly ('abort' | 'advance' | 'finish' | 'acknowledge')[] {
  if (state !== 'running') return state === 'takenBack' && !isAcknowledged ? ['acknowledge'] : []
  return step + 1 < steps.length ? ['abort', 'advance', 'finish'] : ['abort', 'finish']
}

export function RolloutPanel(props: {
  readonly applicationKey: Readonly<Record<'application' | 'namespace', string>>
  readonly rollout: RolloutView
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const translateMessage = useModuleMessage()
  const { rollout } = props
  const { version, state, steps, reason } = rollout
  const step = state === 'released' ? steps.length : rollout.step
  const stepNames = [...steps.map((percent) => `${percent} %`), t('publishedToAll')]
  const hintValues = { from: stepNames[step]!, to: stepNames[step + 1] ?? '' }
  return (
    <Panel
      title={t('rollout', { version })}
      aside={<Label tone={tones[state]}>{t(`state.${state}`)}</Label>}
      className="config"
    >
      <div className="stack">
        <ol className="config-steps">
          {stepNames.map((name, index) => (
            <li
              key={name}
              aria-current={index === step && 'step'}
              data-tone={index <= step ? tones[state] : undefined}
            >
              {name}
            </li>
          ))}
        </ol>
        {reason === '' ? null : (
          <strong>{capitalize(translateMessage({ ...config, message: reason }))}</strong>
        )}
        <RolloutFacts rollout={rollout} />
        <div className="config-pair">
          <div>
            <Difference changes={rollout.changes} />
          </div>
          <HealthGateTable rollout={rollout} />
        </div>
        <div className="pager">
          {actionsOf(rollout).map((action) => (
            <ReasonDialog
              // Changing the React key closes the dialog when the step changes, so that the
              // operator does not skip a step by accident.
              key={action === 'advance' ? step : action}
              api={config}
              method={action === 'abort' || action === 'acknowledge' ? 'abort' : 'advance'}
              request={{
                ...props.applicationKey,
                ...(action === 'finish' && { all: true }),
              }}
              action={t(action)}
              title={labelOf(t('rollout', { version }), props.applicationKey.namespace)}
            >
              <p>{t(`${action}Hint`, hintValues)}</p>
            </ReasonDialog>
          ))}
        </div>
      </div>
    </Panel>
  )
}

function RolloutFacts({ rollout }: { readonly rollout: RolloutView }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  return (
    <Facts
      facts={[
        [t('since'), format.time(rollout.since, now)],
        [t('acknowledgement'), rollout.isAcknowledged ? t('acknowledged') : null],
        [t('stepDuration'), format.duration(rollout.holdMs)],
        [t('plan.shareOf'), t(`plan.${rollout.shareOf}`)],
        [t('plan.manual'), t(`plan.${rollout.manual}`)],
        [t('plan.atAddresses'), rollout.atAddresses || null],
        [t('plan.withLabels'), rollout.withLabels || null],
        [t('plan.inZone'), rollout.inZone || null],
      ]}
    />
  )
}

function HealthGateTable({ rollout }: { readonly rollout: RolloutView }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const rows = (['tried', 'control'] as const).map((side) => ({ side, ...rollout[side] }))
  const columns: readonly Column<(typeof rows)[number]>[] = [
    { key: 'side', title: t('healthGate'), place: 'lead', render: ({ side }) => t(side) },
    { key: 'calls', title: t('calls'), align: 'end', render: (row) => format.count(row.callCount) },
    {
      key: 'errors',
      title: t('errors'),
      align: 'end',
      render: (row) => formatMean(row.errorCount * 100, row.callCount, '%'),
    },
    {
      key: 'latency',
      title: t('latency'),
      align: 'end',
      render: (row) => formatMean(row.sumMs, row.callCount, 'ms'),
    },
  ]
  return (
    <RecordTable
      label={t('healthGate')}
      columns={columns}
      rows={rows}
      rowKey={({ side }) => side}
    />
  )
}

function formatMean(sum: number, count: number, unit: string): string {
  return count === 0 ? '–' : `${(sum / count).toFixed(1)} ${unit}`
}
