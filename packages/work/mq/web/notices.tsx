/** Shows the queue's incidents on the page where an operator can resolve them. */
import {
  IncidentNotices,
  ReasonDialog,
  Sample,
  system,
  useAnswer,
  useMessages,
} from '@settee/console/internal/web'
import { useState, type ReactNode } from 'react'
import { reportKinds } from '../src/labels.ts'
import { toStoredTopic } from '../src/protocol/topic-name.ts'
import { mq } from './api.ts'
import { pageMessages } from './page-messages.ts'

/** Without a topic, shows the incidents of the whole queue, and those that link to its page. */
export function Notices(props: { readonly topic?: string; readonly group?: string }): ReactNode {
  return (
    <IncidentNotices
      fits={({ module, page, values: { topic, group } }) =>
        module === 'mq' &&
        (props.topic === undefined
          ? topic === undefined || page === '/topics'
          : toStoredTopic(String(topic)) === toStoredTopic(props.topic) && group === props.group)
      }
    />
  )
}

export function DismissReports(): ReactNode {
  const { t } = useMessages(pageMessages)
  const reports = (useAnswer(system, 'incidents').data ?? []).filter(
    ({ module, kind }) => module === 'mq' && reportKinds.some((one) => one === kind),
  )
  const [maxCount, setMaxCount] = useState(0)
  return reports.length === 0 ? null : (
    <div>
      <ReasonDialog
        api={mq}
        method="dismiss"
        request={{ maxCount }}
        action={t('dismiss', { count: reports.length })}
        onOpen={() => setMaxCount(reports.length)}
      >
        <p>{t('dismissHint')}</p>
        <Sample
          count={reports.length}
          lines={reports.map(({ values }) => `${values['topic']} → ${values['group']}`)}
        />
      </ReasonDialog>
    </div>
  )
}
