/** The list of alerts, most urgent first, each with a button to silence it. */
import {
  linkTo,
  RecordTable,
  system,
  useAnswer,
  useMessages,
  useModuleMessage,
  UserText,
  useServerNow,
  type Column,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { withCurrentNames } from '../../src/alerts/former-names.ts'
import type { Alert } from '../../src/alerts/api.ts'
import { formatLabels } from '../../src/core/readings.ts'
import { StateLabel } from './alert-card.tsx'
import { FieldDialog } from './field-dialog.tsx'
import { pageMessages, translateSummary } from './page-messages.ts'

const matcherOf = ({ rule, labels }: Alert): string => formatLabels({ ...labels, alertname: rule })

export function AlertList({ rows }: { readonly rows: readonly Alert[] }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  if (rows.length === 0) return <p className="quiet">{t('list.none')}</p>
  const columns: readonly Column<Alert>[] = [
    {
      key: 'what',
      title: t('list.what'),
      place: 'lead',
      render: (alert) => <AlertDescription alert={alert} />,
    },
    {
      key: 'state',
      title: t('list.state'),
      isObvious: true,
      render: (alert) => <StateLabel alert={alert} />,
    },
    { key: 'value', title: t('list.value'), align: 'end', render: ({ value }) => value },
    {
      key: 'since',
      title: t('list.since'),
      render: ({ since, resolvedAt }) =>
        format.time(since, now) + (resolvedAt === null ? '' : ` – ${format.time(resolvedAt, now)}`),
    },
    {
      key: 'action',
      title: t('actions'),
      isObvious: true,
      align: 'end',
      render(alert) {
        if (alert.state === 'resolved') return null
        if (alert.quietedBy !== '')
          return (
            <span className="quiet" title={alert.quietedBy}>
              {t('list.muted')}
            </span>
          )
        const preset = { match: withCurrentNames(matcherOf(alert)), until: '2h' }
        return (
          <FieldDialog
            method="silence"
            action={t('silence')}
            hint={t('mutes.hint')}
            preset={preset}
          />
        )
      },
    },
  ]
  return (
    <RecordTable
      label={t('list.title')}
      columns={columns}
      rows={rows}
      rowKey={(alert) => matcherOf(alert) + alert.since}
    />
  )
}

function AlertDescription({ alert }: { readonly alert: Alert }): ReactNode {
  const { t } = useMessages(pageMessages)
  const translate = useModuleMessage()
  const { rule, labels, page, value } = alert
  const { service } = labels
  // If there is also a `job` label, `service` is an application's own label and not a service on
  // the map.
  const isOnMap = service !== undefined && labels['job'] === undefined
  const link = isOnMap ? linkTo('/map/:service', { service }) : page && `#${page}`
  const incident = useAnswer(system, 'incidents').data?.find(({ id }) => id === labels['id'])
  const text =
    incident === undefined
      ? translateSummary(t, alert.message)
      : translate(incident, `incident.${incident.kind}`, incident.values)
  return (
    <span className="stacked">
      {link === '' ? (
        text
      ) : (
        <a href={link}>
          <UserText text={text} lines={3} />
        </a>
      )}
      <code className="quiet">
        {withCurrentNames(rule)} {value === null ? '' : formatLabels(labels)}
      </code>
    </span>
  )
}
