/** The list of all groups, least healthy first, and of all topics. */
import {
  Breakable,
  CodeSnippet,
  EmptyState,
  follow,
  Label,
  linkTo,
  Loaded,
} from '@settee/console/internal/web'
import { PageHead, Panel, RecordTable, SearchField, useAnswer } from '@settee/console/internal/web'
import {
  useServerNow,
  useMessages,
  type Column,
  type PageProps,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { TopicView } from '../src/api.ts'
import { toWrittenTopic } from '../src/protocol/topic-name.ts'
import { mq, topicLink } from './api.ts'
import { Replicas } from './replicas.tsx'
import { DismissReports, Notices } from './notices.tsx'
import { pageMessages } from './page-messages.ts'
import { GroupTable } from './components.tsx'
import { worstFirst } from './queue-card.tsx'
import { queueSnippet } from './snippet.ts'

export function TopicsPage({ fields: { text = '' } }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <>
      <PageHead title={t('nav')} hint={t('hint')} />
      <Notices />
      <DismissReports />
      <Loaded query={useAnswer(mq, 'topics')}>
        {(topics) =>
          topics.length === 0 ? (
            <EmptyState title={t('emptyTitle')} hint={t('emptyHint')}>
              <CodeSnippet code={queueSnippet} />
            </EmptyState>
          ) : (
            <Lists all={topics} text={text} />
          )
        }
      </Loaded>
      <Replicas />
    </>
  )
}

function Lists(props: { readonly all: readonly TopicView[]; readonly text: string }): ReactNode {
  const { t } = useMessages(pageMessages)
  const columns = useColumns()
  const { all: allTopics, text } = props
  const matchesFilter = (name: string): boolean =>
    name.toLowerCase().includes(text.trim().toLowerCase())
  const groups = (useAnswer(mq, 'lag').data ?? []).filter((one) =>
    matchesFilter(`${one.topic} ${toWrittenTopic(one.topic)} ${one.group}`),
  )
  const topics = allTopics.filter(({ topic }) => matchesFilter(`${topic} ${toWrittenTopic(topic)}`))
  return (
    <>
      <div className="toolbar">
        <SearchField
          label={t('search')}
          value={text}
          onChange={(next) => follow(linkTo('/topics', { text: next }), { replace: true })}
        />
      </div>
      {groups.length + topics.length === 0 ? (
        <EmptyState title={t('noMatch', { text })}>
          <a href={linkTo('/find', { key: text })}>{t('findInstead')}</a>
        </EmptyState>
      ) : null}
      {groups.length === 0 ? null : (
        <Panel title={t('groups')}>
          <GroupTable groups={worstFirst(groups)} namesTopics />
        </Panel>
      )}
      {topics.length === 0 ? null : (
        <Panel title={t('topics')}>
          <RecordTable label={t('topics')} columns={columns} rows={topics} rowKey={topicLink} />
        </Panel>
      )}
    </>
  )
}

function useColumns(): readonly Column<TopicView>[] {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const numberColumns = [
    ['messageTotal', format.count],
    ['queueCount', format.count],
    ['groupCount', format.count],
    ['delayedCount', format.count],
    ['halfCount', format.count],
    ['backlogBytes', format.bytes],
    ['lastAt', (at: number) => format.time(at, now)],
  ] as const
  return [
    {
      key: 'topic',
      title: t('topic'),
      place: 'lead',
      render: (one) => (
        <a className="row-link mq-name" href={topicLink(one)}>
          <Breakable text={toWrittenTopic(one.topic)} />
        </a>
      ),
    },
    {
      key: 'state',
      title: t('state'),
      place: 'mark',
      render: ({ closedTo }) =>
        closedTo ? <Label tone="waiting">{t(`closedTo.${closedTo}`)}</Label> : null,
    },
    ...numberColumns.map(([key, formatValue]): Column<TopicView> => ({
      key,
      title: t(key),
      align: 'end',
      render: (one) => (one[key] ? formatValue(one[key]) : null),
    })),
  ]
}
