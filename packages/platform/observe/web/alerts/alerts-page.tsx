/** The alerts page: alerts, webhooks, mutes and rules. */
import {
  Label,
  Loaded,
  PageHead,
  Panel,
  ReasonDialog,
  useAnswer,
  useServerNow,
  useMessages,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { withCurrentNames } from '../../src/alerts/former-names.ts'
import type { Mute, WebhookState } from '../../src/alerts/api.ts'
import { AlertList } from './alert-list.tsx'
import { alerts } from './api.ts'
import { FieldDialog } from './field-dialog.tsx'
import { RuleList } from './rule-list.tsx'
import { pageMessages } from './page-messages.ts'
import './section.css'

export function AlertsPage(): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <>
      <PageHead title={t('nav')} hint={t('hint')} />
      <Panel title={t('list.title')} className="alerts">
        <Loaded query={useAnswer(alerts, 'list')}>{(rows) => <AlertList rows={rows} />}</Loaded>
      </Panel>
      <div className="alerts-pair">
        <Panel title={t('webhooks.title')} className="alerts">
          <Loaded query={useAnswer(alerts, 'webhooks')}>
            {(rows) => <Webhooks rows={rows} />}
          </Loaded>
        </Panel>
        <Panel title={t('mutes.title')} className="alerts">
          <Loaded query={useAnswer(alerts, 'quiets')}>{(rows) => <Mutes rows={rows} />}</Loaded>
        </Panel>
      </div>
      <Panel title={t('rules.title')} className="alerts">
        <Loaded query={useAnswer(alerts, 'rules')}>{(rows) => <RuleList rows={rows} />}</Loaded>
      </Panel>
    </>
  )
}

function Webhooks({ rows }: { readonly rows: readonly WebhookState[] }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  if (rows.length === 0)
    return (
      <p className="quiet">
        {t('webhooks.none')} {t('webhooks.how')}
      </p>
    )
  return (
    <>
      <ul className="lines">
        {rows.map(({ name, deliveredAt, failureCount, problem }) => (
          <li key={name}>
            <span className="stacked">
              <strong>{t(`webhook.${name}`)}</strong>
              <span className="quiet">{problem}</span>
            </span>
            {failureCount > 0 ? (
              <Label tone="bad">{t('webhooks.failed', { count: failureCount })}</Label>
            ) : deliveredAt === null ? (
              <Label tone="calm">{t('webhooks.unused')}</Label>
            ) : (
              <Label tone="good">
                {t('webhooks.delivered', { time: format.time(deliveredAt, now) })}
              </Label>
            )}
          </li>
        ))}
      </ul>
      <ReasonDialog api={alerts} method="test" request={{}} action={t('test')} title={t('test')}>
        <p>{t('test.hint')}</p>
      </ReasonDialog>
    </>
  )
}

function Mutes({ rows }: { readonly rows: readonly Mute[] }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const { timeZone } = new Intl.DateTimeFormat().resolvedOptions()
  const preset = {
    name: '',
    hours: '22:00-07:00',
    days: 'mon-sun',
    timeZone,
    match: 'severity=warning',
  }
  return (
    <>
      {rows.length === 0 ? <p className="quiet">{t('mutes.none')}</p> : null}
      <ul className="lines">
        {rows.map((mute) => (
          <li key={mute.name}>
            <span className="stacked">
              {'endsAt' in mute
                ? t('mutes.until', { time: format.time(mute.endsAt, now) })
                : `${mute.name} · ${mute.days} ${mute.hours} · ${mute.timeZone}`}
              <code className="quiet">{withCurrentNames(mute.match)}</code>
            </span>
            <div>
              <ReasonDialog
                api={alerts}
                method="unquiet"
                request={{ name: mute.name }}
                action={t('remove')}
                title={t('remove.title', { name: withCurrentNames(mute.name) })}
              >
                <p>{t('mutes.hint')}</p>
              </ReasonDialog>
            </div>
          </li>
        ))}
      </ul>
      <FieldDialog method="quiet" action={t('mutes.add')} hint={t('mutes.hint')} preset={preset} />
    </>
  )
}
