/** Shows the queue's incidents on the page where an operator can resolve them. */
import {
  IncidentNotices,
  ReasonDialog,
  system,
  useAnswer,
  useMessages,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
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
          : topic === toStoredTopic(props.topic) && group === props.group)
      }
    />
  )
}

export function DismissReports(): ReactNode {
  const { t } = useMessages(pageMessages)
  const { length: count } = (useAnswer(system, 'incidents').data ?? []).filter(
    ({ module, kind }) => module === 'mq' && reportKinds.some((one) => one === kind),
  )
  return count === 0 ? null : (
    <div>
      <ReasonDialog api={mq} method="dismiss" request={{}} action={t('dismiss', { count })}>
        <p>{t('dismissHint')}</p>
      </ReasonDialog>
    </div>
  )
}
