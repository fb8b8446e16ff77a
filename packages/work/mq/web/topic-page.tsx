/** The page of one topic: its groups, its half messages and a message browser. */
import {
  BackLink,
  Facts,
  follow,
  linkTo,
  Loaded,
  Panel,
  ReasonDialog,
} from '@settee/console/internal/web'
import { Found } from '@settee/console/internal/web'
import { RecordTable, StillList, useAnswer, useTitle } from '@settee/console/internal/web'
import { useMessages, type Column, type PageProps } from '@settee/console/internal/web'
import { Button, Input } from 'antd'
import { useState, type ReactNode } from 'react'
import type { MessageView, TopicDetail } from '../src/api.ts'
import { toWrittenTopic } from '../src/protocol/topic-name.ts'
import { messageLink, mq } from './api.ts'
import { Halves } from './halves.tsx'
import { Notices } from './notices.tsx'
import { pageMessages } from './page-messages.ts'
import { GroupTable, Preview, TimeField, useMessageColumns } from './components.tsx'
import { Pauses } from './pauses.tsx'

const pageLength = 20
const noFields = { body: '', keys: '', tag: '' }

export function TopicPage({ fields: { topic = '', from = '' } }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  useTitle(toWrittenTopic(topic))
  return (
    <>
      <BackLink to={linkTo('/topics')}>{t('nav')}</BackLink>
      <Found query={useAnswer(mq, 'topic', { topic })}>
        {(detail) => (
          <>
            <Head detail={detail} />
            <Pauses topic={detail} />
            <Notices topic={topic} />
            <Panel title={t('groups')}>
              {detail.groupCount === 0 ? (
                <p className="quiet">{t('noGroups')}</p>
              ) : (
                <GroupTable groups={detail.groups} />
              )}
            </Panel>
            {detail.halfCount === 0 ? null : <Halves detail={detail} />}
            <Messages topic={topic} from={from} />
          </>
        )}
      </Found>
    </>
  )
}

function Head({ detail }: { readonly detail: TopicDetail }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { topic, groupCount, delayedCount, halfCount } = detail
  return (
    <div className="panel stack">
      <div className="head-row">
        <h1>{toWrittenTopic(topic)}</h1>
        <div className="head-row head-row-end">
          <SendDialog topic={topic} />
          {groupCount + delayedCount + halfCount > 0 ? null : (
            <ReasonDialog
              api={mq}
              method="remove"
              request={{ topic }}
              action={t('remove')}
              subject={toWrittenTopic(topic)}
              onDone={() => follow(linkTo('/topics'))}
            >
              <p>{t('removeHint')}</p>
            </ReasonDialog>
          )}
        </div>
      </div>
      <Facts
        facts={[
          [t('messageTotal'), format.count(detail.messageTotal)],
          [t('queueCount'), format.count(detail.queueCount ?? 8)],
          [t('delayedCount'), format.count(delayedCount)],
          [t('backlogBytes'), format.bytes(detail.backlogBytes)],
        ]}
      />
    </div>
  )
}

function SendDialog({ topic }: { readonly topic: string }): ReactNode {
  const { t } = useMessages(pageMessages)
  const [fields, setFields] = useState(noFields)
  const bind = (name: keyof typeof fields) => ({
    value: fields[name],
    spellCheck: false,
    onChange: ({ target }: { target: { value: string } }) =>
      setFields({ ...fields, [name]: target.value }),
  })
  return (
    <ReasonDialog
      api={mq}
      method="send"
      request={{ topic, ...fields, keys: fields.keys || [] }}
      action={t('send')}
      subject={toWrittenTopic(topic)}
      isReady={fields.body !== ''}
      onOpen={() => setFields(noFields)}
    >
      <label>
        {t('body')}
        <Input.TextArea required rows={4} {...bind('body')} />
      </label>
      <label>
        {t('keys')}
        <Input {...bind('keys')} />
      </label>
      <label>
        {t('tag')}
        <Input {...bind('tag')} />
      </label>
    </ReasonDialog>
  )
}

function Messages({ topic, from }: { readonly topic: string; readonly from: string }): ReactNode {
  const { t } = useMessages(pageMessages)
  const query = useAnswer(mq, 'messages', { topic, from, limit: pageLength })
  const columns: readonly Column<MessageView>[] = [
    ...useMessageColumns('row-link'),
    { key: 'body', title: t('body'), place: 'fill', render: (one) => <Preview message={one} /> },
  ]
  const showFrom = (to: string) =>
    follow(linkTo('/topics/:topic', { topic, from: to }), { replace: true })
  const { items = [], next = 0, end = 0, goneCount = 0 } = query.data ?? {}
  const firstOffset = items[0]?.offset ?? next
  // A page of large messages has fewer items, so going back by a full page would skip some
  // messages.
  const olderOffset = Math.max(firstOffset - (items.length || pageLength), 0)
  return (
    <>
      <div className="head-row">
        <h2>{t(from === '' ? 'newestMessages' : 'earlierMessages')}</h2>
        <label className="head-row head-row-end quiet">
          {t('from')}
          <TimeField label={t('from')} onChange={showFrom} />
        </label>
        <div className="head-row">
          <Button
            disabled={firstOffset === 0 || goneCount > 0}
            onClick={() => showFrom(`@${olderOffset}`)}
          >
            {t('older')}
          </Button>
          <Button disabled={next === end} onClick={() => showFrom(`@${next}`)}>
            {t('newer')}
          </Button>
          <Button disabled={from === ''} onClick={() => showFrom('')}>
            {t('newest')}
          </Button>
        </div>
      </div>
      <Loaded query={query}>
        {() =>
          items.length === 0 ? (
            <p className="panel quiet">{t('noMessages')}</p>
          ) : (
            <StillList key={from} rows={items.toReversed()} rowKey={messageLink}>
              {(rows) => (
                <RecordTable label={t('nav')} columns={columns} rows={rows} rowKey={messageLink} />
              )}
            </StillList>
          )
        }
      </Loaded>
    </>
  )
}
