/** Components that several of the queue's pages share. */
import { Breakable, RecordTable, UserText } from '@settee/console/internal/web'
import { useServerNow, useMessages, type Column } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { GroupView, MessageView } from '../src/api.ts'
import { showTag } from '../src/labels.ts'
import { toWrittenTopic } from '../src/protocol/topic-name.ts'
import { groupLink, messageLink } from './api.ts'
import { pageMessages } from './page-messages.ts'
import { GroupLabel } from './queue-card.tsx'
import './section.css'

export function GroupTable(props: {
  readonly groups: readonly GroupView[]
  readonly namesTopics?: boolean
}): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const numberColumn = (
    key: 'lag' | 'lagMs' | 'leasedCount' | 'retryingCount' | 'consumerCount',
    formatValue = format.count,
  ): Column<GroupView> => ({
    key,
    title: t(key),
    align: 'end',
    render: (one) => (one[key] === 0 && key !== 'lag' ? null : formatValue(one[key])),
  })
  const columns: readonly Column<GroupView>[] = [
    {
      key: 'group',
      title: t('group'),
      place: 'lead',
      render: (one) => (
        <a className="row-link mq-name" href={groupLink(one)}>
          <Breakable
            text={props.namesTopics ? `${toWrittenTopic(one.topic)} → ${one.group}` : one.group}
          />
        </a>
      ),
    },
    { key: 'state', title: t('state'), place: 'mark', render: (one) => <GroupLabel group={one} /> },
    numberColumn('lag'),
    numberColumn('lagMs', format.duration),
    numberColumn('leasedCount'),
    numberColumn('retryingCount'),
    numberColumn('consumerCount'),
  ]
  return (
    <div className="mq-groups figures-below">
      <RecordTable label={t('groups')} columns={columns} rows={props.groups} rowKey={groupLink} />
    </div>
  )
}

/** The first columns of every message list. */
export function useMessageColumns(linkClass: string): readonly Column<MessageView>[] {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const renderShortText = (text: string) => (text === '' ? null : <UserText text={text} />)
  const columns: readonly Column<MessageView>[] = [
    {
      key: 'offset',
      title: t('offset'),
      render: (one) => (
        <a className={`${linkClass} digits`} href={messageLink(one)}>
          @{one.offset}
        </a>
      ),
    },
    { key: 'at', title: t('at.stored'), render: ({ at }) => format.time(at, now) },
    { key: 'keys', title: t('keys'), render: ({ keys }) => renderShortText(keys.join(', ')) },
    { key: 'tag', title: t('tag'), render: ({ tag }) => renderShortText(showTag(tag)) },
  ]
  return columns.map((column) => ({ ...column, isObvious: true }))
}

export function Preview({ message }: { readonly message: MessageView }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { body, encoding, isCut, problem } = message
  if (problem !== '') return <span data-tone="bad">{t('unreadable', { problem })}</span>
  const text = encoding === 'hex' ? `0x${body}` : body
  return <code translate="no">{isCut ? `${text}…` : text}</code>
}

/**
 * A native date and time input. Reports a UTC timestamp, or an empty string while it is incomplete.
 */
export function TimeField(props: {
  readonly label: string
  readonly onChange: (instant: string) => void
}): ReactNode {
  return (
    <input
      className="choice"
      type="datetime-local"
      step={1}
      max="9999-01-01T00:00"
      aria-label={props.label}
      onChange={({ target }) => props.onChange(new Date(target.value).toJSON() ?? '')}
    />
  )
}
