/** Shows what an operator has stopped with `mqadmin`, with the action that ends it. */
import { linkTo, ReasonDialog, useMessages } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { GroupView, TopicView } from '../src/api.ts'
import { toWrittenTopic } from '../src/protocol/topic-name.ts'
import { mq } from './api.ts'
import { pageMessages } from './page-messages.ts'

export function Pauses(props: {
  readonly topic: TopicView
  readonly group?: GroupView
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { topic, closedTo } = props.topic
  const { group = '', pausedBy } = props.group ?? {}
  const renderNotice = (text: string, method: 'open' | 'resume', subject: string): ReactNode => (
    <div className="toned-notice head-row" data-tone="waiting">
      <span>{text}</span>
      <a href={linkTo('/changes')}>{t('whoStopped')}</a>
      <div className="head-row-end">
        <ReasonDialog
          api={mq}
          method={method}
          request={method === 'open' ? { topic } : { group }}
          action={t(method)}
          subject={subject}
        >
          <p>{t(`${method}Hint`)}</p>
        </ReasonDialog>
      </div>
    </div>
  )
  return (
    <>
      {closedTo && renderNotice(t(`closedTo.${closedTo}`), 'open', toWrittenTopic(topic))}
      {pausedBy === 'group' ? renderNotice(t('groupPaused'), 'resume', group) : null}
    </>
  )
}
