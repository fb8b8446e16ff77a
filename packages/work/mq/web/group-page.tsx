/** The page of one group in one topic: its status, its dead letters, and the operator actions. */
import {
  ApplicationLink,
  BackLink,
  Counts,
  EmptyState,
  Facts,
  follow,
  Loaded,
  Panel,
  UserText,
} from '@settee/console/internal/web'
import { Found } from '@settee/console/internal/web'
import {
  ReasonDialog,
  RecordTable,
  useAnswer,
  usePages,
  useTitle,
  useMessages,
} from '@settee/console/internal/web'
import type { Column, PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { applicationsOfGroup, type DeadLetter, type GroupView } from '../src/api.ts'
import { showTag } from '../src/labels.ts'
import { toWrittenTopic } from '../src/protocol/topic-name.ts'
import { messageLink, mq, topicLink } from './api.ts'
import { DeadDialogs, MoveDialog } from './dialogs.tsx'
import { Notices } from './notices.tsx'
import { pageMessages } from './page-messages.ts'
import { useMessageColumns } from './components.tsx'
import { GroupLabel } from './queue-card.tsx'
import { Pauses } from './pauses.tsx'
import { useSelection } from './selection.tsx'

const pageLength = 50

interface GroupProps {
  readonly view: GroupView
}

export function GroupPage({ fields: { topic = '', group = '' } }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  useTitle(`${toWrittenTopic(topic)} → ${group}`)
  return (
    <>
      <BackLink to={topicLink({ topic })}>
        <span className="mq-name">{toWrittenTopic(topic)}</span>
      </BackLink>
      <Found query={useAnswer(mq, 'topic', { topic })}>
        {(detail) => {
          const view = detail.groups.find((one) => one.group === group)
          if (view === undefined)
            return <EmptyState title={t('noGroup', { topic: toWrittenTopic(topic), group })} />
          return (
            <>
              <Head view={view} />
              <Pauses topic={detail} group={view} />
              <Notices topic={topic} group={group} />
              {view.deadCount === 0 ? null : <DeadLetters key={`${topic} ${group}`} view={view} />}
              {view.failures.length === 0 ? null : <Failures view={view} />}
              <Subscription view={view} />
            </>
          )
        }}
      </Found>
    </>
  )
}

function Head({ view }: GroupProps): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const note = t('oldest', { duration: format.duration(view.lagMs) })
  return (
    <div className="panel stack">
      <div className="head-row">
        <h1>{view.group}</h1>
        <GroupLabel group={view} />
        <div className="head-row head-row-end">
          <MoveDialog view={view} method="replay" />
          <MoveDialog view={view} method="skip" />
        </div>
      </div>
      <Counts
        counts={[
          { name: t('lag'), value: view.lag, ...(view.lag > 0 && { note }) },
          { name: t('leasedCount'), value: view.leasedCount },
          { name: t('retryingCount'), value: view.retryingCount, tone: 'waiting' },
          { name: t('deadCount'), value: view.deadCount, tone: 'bad' },
          { name: t('is.acknowledged'), value: view.acknowledgedTotal },
        ]}
      />
    </div>
  )
}

function DeadLetters({ view: { topic, group } }: GroupProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { cursor = 0, pager } = usePages<number>()
  const request = { topic, group, from: `@${cursor}`, limit: pageLength, bodyBytes: 0 }
  const query = useAnswer(mq, 'dead', request, true)
  const { items = [], count = 0, diedBy, next } = query.data ?? {}
  const { selected, column } = useSelection(items, ({ offset }) => `@${offset}`)
  const offsets = selected.map(({ offset }) => offset!)
  const selection =
    selected.length === 0
      ? { count, diedBy, items }
      : { count: offsets.length, diedBy, items: selected, offsets }
  const columns: readonly Column<DeadLetter>[] = [
    column,
    ...useMessageColumns(''),
    { key: 'attempts', title: t('attempts'), render: ({ attempt }) => attempt },
    {
      key: 'reason',
      title: t('reason'),
      place: 'wide',
      render: ({ reason }) => <UserText text={t.text(reason)} lines={3} />,
    },
  ]
  return (
    <section className="panel stack mq-dead">
      <div className="head-row">
        <h2>{t('deadCount')}</h2>
        <div className="head-row head-row-end">
          {query.data && <DeadDialogs topic={topic} group={group} selection={selection} />}
        </div>
      </div>
      <Loaded query={query}>
        {() => (
          <RecordTable label={t('deadCount')} columns={columns} rows={items} rowKey={messageLink} />
        )}
      </Loaded>
      {pager(next, items.length === 0)}
    </section>
  )
}

function Failures({ view: { topic, failures, maxAttempts } }: GroupProps): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <Panel title={t('failing')}>
      <ul className="lines">
        {failures.map(({ offset, attempt, reason }) => (
          <li key={offset}>
            <a href={messageLink({ topic, id: '', offset })}>@{offset}</a>
            <UserText text={t.text(reason)} lines={3} />
            <span className="quiet">{t('attemptOf', { attempt, maxAttempts })}</span>
          </li>
        ))}
      </ul>
    </Panel>
  )
}

function Subscription({ view }: GroupProps): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { topic, group, tags, target, lag, deadCount, consumers, consumerCount } = view
  const retryDelays = [view.minBackoffMs, view.maxBackoffMs].map(format.duration).join(' – ')
  const hasConsumers = target === '' && consumerCount > 0
  const names = consumerCount > consumers.length ? [...consumers, '…'] : consumers
  const links = Array.from(new Set(applicationsOfGroup(view)), (application) => (
    <ApplicationLink key={application} application={application} />
  ))
  const chips = (texts: readonly string[], emptyText: string): ReactNode =>
    texts.length === 0 ? (
      emptyText
    ) : (
      <span className="chips">
        {texts.map((text) => (
          <code key={text}>{text}</code>
        ))}
      </span>
    )
  return (
    <Panel title={t('subscription')}>
      <div className="head-row">
        <Facts
          facts={[
            view.filters === undefined
              ? [t('tag'), chips(tags.map(showTag), t('allTags'))]
              : [t('sqlFilter'), chips(view.filters, '')],
            [
              t('common.application'),
              links.length === 0 ? null : (
                <span key="links" className="chips">
                  {links}
                </span>
              ),
            ],
            [t('maxAttempts'), view.maxAttempts],
            [t('pauses'), target === '' ? null : retryDelays],
            [t(target ? 'target' : 'consumerCount'), chips(target ? [target] : names, t('none'))],
          ]}
        />
        <div className="head-row-end">
          <ReasonDialog
            api={mq}
            method="unsubscribe"
            request={{ topic, group }}
            action={t('unsubscribe')}
            subject={`${toWrittenTopic(topic)} → ${group}`}
            isReady={!hasConsumers}
            onDone={() => follow(topicLink(view))}
          >
            <p>{t('unsubscribeHint', { lag, deadCount })}</p>
            {hasConsumers && (
              <p className="toned-notice" data-tone="bad" role="alert">
                {t('stopConsumers')}
              </p>
            )}
          </ReasonDialog>
        </div>
      </div>
    </Panel>
  )
}
