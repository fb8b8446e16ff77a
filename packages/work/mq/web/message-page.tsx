/**
 * The page of one message: its producer and transaction, and its delivery history in each group.
 */
import {
  BackLink,
  CopyButton,
  Facts,
  follow,
  Label,
  linkTo,
  Panel,
} from '@settee/console/internal/web'
import { Found } from '@settee/console/internal/web'
import {
  ReasonDialog,
  Timeline,
  useAnswer,
  usePages,
  useServerNow,
  useTitle,
} from '@settee/console/internal/web'
import {
  useMessages,
  type Happening,
  type PageProps,
  type Tone,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { GroupDelivery, MessageDetail } from '../src/api.ts'
import { showTag } from '../src/labels.ts'
import { toWrittenTopic } from '../src/protocol/topic-name.ts'
import { groupLink, mq, topicLink } from './api.ts'
import { formatBody } from './body-text.ts'
import { DeadDialog, DeadDialogs } from './dialogs.tsx'
import { pageMessages } from './page-messages.ts'
import './section.css'

interface DetailProps {
  readonly detail: MessageDetail
}

/** Colors of statuses and steps. All others are `calm`. */
const tones: Readonly<Record<string, Tone>> = {
  ready: 'active',
  leased: 'active',
  delivered: 'active',
  revived: 'active',
  blocked: 'waiting',
  retrying: 'waiting',
  failed: 'waiting',
  expired: 'waiting',
  dead: 'bad',
  acknowledged: 'good',
}

export function MessagePage({ fields: { topic = '', id = '' } }: PageProps): ReactNode {
  const { cursor: skip = 0, pager } = usePages<number>(`${topic} ${id}`)
  useTitle(`${toWrittenTopic(topic)} ${id}`)
  return (
    <>
      <BackLink to={topicLink({ topic })}>
        <span className="mq-name">{toWrittenTopic(topic)}</span>
      </BackLink>
      <Found query={useAnswer(mq, 'message', { topic, id, skip })}>
        {(detail) => (
          <>
            <Head detail={detail} />
            <div className="columns mq-columns">
              <div className="stack">
                {detail.groups.map((delivery) => (
                  <DeliveryPanel key={delivery.group} detail={detail} delivery={delivery} />
                ))}
                <MissingGroupsNote detail={detail} />
                {pager(findNextSkip(detail, skip))}
              </div>
              <Content detail={detail} />
            </div>
          </>
        )}
      </Found>
    </>
  )
}

function findNextSkip({ groups, groupCount }: MessageDetail, skip: number): number | undefined {
  const end = skip + groups.length
  return groups.length > 0 && end < groupCount ? end : undefined
}

function Head({ detail }: DetailProps): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const { topic, id, offset, state, xid, traceId, originTopic } = detail
  const link = (text: string, to: string) =>
    text === '' ? null : (
      <a key={text} href={to}>
        {text}
      </a>
    )
  const keys = [...new Set(detail.keys)].map((key) => link(key, linkTo('/find', { key })))
  return (
    <div className="panel stack mq-name">
      <div className="head-row">
        <h1>{offset === null ? toWrittenTopic(topic) : `${toWrittenTopic(topic)} @${offset}`}</h1>
        {state === 'stored' ? null : <Label tone="waiting">{t(`is.${state}`)}</Label>}
        <span className="xid head-row-end">
          <code>{id}</code>
          <CopyButton what="id" text={id} />
        </span>
      </div>
      <Facts
        facts={[
          [t(`at.${state}`), format.instant(detail.at, now)],
          [t('producer'), detail.producer || null],
          [
            t('keys'),
            keys.length === 0 ? null : (
              <span key="keys" className="head-row">
                {keys}
              </span>
            ),
          ],
          [t('tag'), showTag(detail.tag) || null],
          [t('orderKey'), detail.orderKey || null],
          [t('origin'), link(toWrittenTopic(originTopic), topicLink({ topic: originTopic }))],
          [t('transaction'), link(xid, linkTo('/transactions/:xid', { xid }))],
          [t('trace'), link(traceId && t('showTrace'), linkTo('/traces/:traceId', { traceId }))],
        ]}
      />
    </div>
  )
}

function DeliveryPanel({
  detail,
  delivery,
}: DetailProps & { readonly delivery: GroupDelivery }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { topic } = detail
  const { group, status, steps, reason, awaitsNewCode, progress, lines = [] } = delivery
  const timelineItems = steps.map(({ at, kind, note }): Happening => ({
    at: format.offset(at - detail.at),
    tone: tones[kind] ?? 'calm',
    what: t.orElse(kind, `is.${kind}`),
    ...(kind === 'delivered' && { who: note }),
    ...(kind === 'failed' && { why: t.text(note) }),
  }))
  const selection = { offsets: [detail.offset!], count: 1, items: [] }
  const hint = awaitsNewCode
    ? t('awaitsNewCode')
    : t.orElse('', `why.${status}`, { duration: format.countdown(delivery.leftMs) })
  return (
    <section className="panel stack mq-name" aria-label={group}>
      <div className="head-row">
        <h2>
          <a href={groupLink({ topic, group })}>{group}</a>
        </h2>
        <Label tone={tones[status] ?? 'calm'}>{t(`is.${status}`)}</Label>
        {status === 'dead' ? (
          <div className="head-row head-row-end">
            <DeadDialogs topic={topic} group={group} selection={selection} />
          </div>
        ) : null}
        {awaitsNewCode ? (
          <div className="head-row head-row-end">
            <DeadDialog method="discard" topic={topic} group={group} selection={selection} />
          </div>
        ) : null}
        {hint === '' ? null : <span className="quiet">{hint}</span>}
      </div>
      {delivery.mayLackSteps ? <p className="quiet">{t('mayLackSteps')}</p> : null}
      {(delivery.mayLackSteps || awaitsNewCode) && reason !== '' ? <p>{t.text(reason)}</p> : null}
      {steps.length === 0 ? null : <Timeline happenings={timelineItems} />}
      {progress === undefined ? null : <p>{t('progress', progress)}</p>}
      {lines.length === 0 ? null : (
        <div className="mq-body" translate="no">
          <pre tabIndex={0} aria-label={t('handlerLog')}>
            {lines.map(({ at, text }) => `${format.offset(at - detail.at)}  ${text}`).join('\n')}
          </pre>
        </div>
      )}
    </section>
  )
}

/** Explains why no group is shown. */
function MissingGroupsNote({ detail }: DetailProps): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const duration = format.countdown(detail.at - useServerNow())
  const { topic, id, state, groupCount } = detail
  if (state === 'delayed') return <p className="panel">{t('why.delayed', { duration })}</p>
  if (state === 'stored')
    return groupCount === 0 ? <p className="panel quiet">{t('noGroups')}</p> : null
  return (
    <div className="panel stack">
      <p>{t('why.half')}</p>
      <div className="head-row">
        {(['commit', 'rollback'] as const).map((outcome) => (
          <ReasonDialog
            key={outcome}
            api={mq}
            method="endHalf"
            request={{ topic, id, outcome }}
            action={t(outcome)}
            subject={id}
            onDone={() => follow(topicLink(detail))}
          >
            <p>{t(`${outcome}Hint`, { count: 1 })}</p>
          </ReasonDialog>
        ))}
      </div>
    </div>
  )
}

function Content({ detail }: DetailProps): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { body, isCut, problem, properties } = detail
  const notes = [
    format.bytes(detail.sizeBytes),
    detail.isGzip && 'gzip',
    detail.encoding === 'hex' && t('hex'),
    isCut && t('cut'),
  ]
  return (
    <div className="stack">
      <Panel title={t('body')} aside={notes.filter(Boolean).join(' · ')}>
        {problem === '' ? null : <p className="error-text">{t('unreadable', { problem })}</p>}
        <div className="mq-body" translate="no">
          <pre tabIndex={0}>{formatBody(detail)}</pre>
          {isCut ? null : <CopyButton what={t('body')} text={body} />}
        </div>
      </Panel>
      {properties.length === 0 ? null : (
        <Panel title={t('properties')} className="mq-name">
          <Facts facts={properties.map(({ name, value }) => [name, value])} />
        </Panel>
      )}
    </div>
  )
}
