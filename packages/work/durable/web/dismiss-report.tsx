/** The button that marks the report about a saga or workflow as handled. */
import { ReasonDialog, useMessages, type Api } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { durablePageMessages } from './page-messages.ts'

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
