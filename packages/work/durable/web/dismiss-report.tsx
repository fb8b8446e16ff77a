/** The buttons that mark reports about sagas or workflows as handled, and the list of their causes. */
import { linkTo, Panel, ReasonDialog, useAnswer } from '@settee/console/internal/web'
import { useMessages, UserText, type Api } from '@settee/console/internal/web'
import { useState, type ReactNode } from 'react'
import { summarizeReports, type ReportView } from '../src/api.ts'
import type { SharedApi } from './api.ts'
import { listPageOf, type KindView } from './kind.ts'
import { durablePageMessages } from './page-messages.ts'
import { Sample } from './sample.tsx'

export function DismissReportButton(props: {
  readonly api: Api
  readonly request: Readonly<Record<string, string>>
}): ReactNode {
  const { t } = useMessages(durablePageMessages)
  return (
    <ReasonDialog
      {...props}
      method="dismissReports"
      action={t('dismissReport')}
      subject={props.request['id']}
    >
      <p>{t('dismissReport.hint')}</p>
    </ReasonDialog>
  )
}

/** A left-out scheduled time has a report but no run, so the list of runs alone would miss it. */
export function ReportsPanel(props: {
  readonly kind: KindView
  readonly name: string
  readonly group: string | undefined
}): ReactNode {
  const { kind, name, group } = props
  const { t } = useMessages(kind.messages)
  const request = { name: name || undefined, group }
  const { data: groups = [] } = useAnswer(kind.api as SharedApi, 'reports', request)
  if (groups.length === 0) return null
  return (
    <Panel title={t('causes')} className="stack durable-text">
      {groups.map((one) => (
        <div key={`${one.group} ${one.name}`} className="durable-report">
          <p>
            <a
              href={linkTo(listPageOf(kind, one.name), {
                [kind.name]: one.name,
                only: 'reported',
                group: one.group,
              })}
            >
              <UserText text={one.name} /> · {t('causes.count', { count: one.count })}
            </a>{' '}
            {t.orElse(one.kind, `causes.${one.kind}`)} <UserText text={t.text(one.why)} lines={3} />
          </p>
          <DismissGroupButton kind={kind} reports={one} />
        </div>
      ))}
    </Panel>
  )
}

function DismissGroupButton(props: {
  readonly kind: KindView
  readonly reports: ReportView
}): ReactNode {
  const { kind } = props
  const { t } = useMessages(kind.messages)
  const [reports, setShown] = useState(props.reports)
  const { name, group, count, ids } = reports
  return (
    <ReasonDialog
      api={kind.api}
      method="dismissReports"
      request={{ [kind.name]: name, group, ifMatch: summarizeReports([reports]) }}
      action={t('dismissReports')}
      title={t('dismissReports.title', { count, name })}
      onOpen={() => setShown(props.reports)}
    >
      <Sample ids={ids} count={count} />
      <p>{t('dismissReports.hint')}</p>
    </ReasonDialog>
  )
}
