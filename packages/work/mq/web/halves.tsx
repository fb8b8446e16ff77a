/** The undecided half messages of a topic, which an operator can commit or roll back. */
import { ReasonDialog, RecordTable, Sample, UserText } from '@settee/console/internal/web'
import { useAnswer, useMessages, usePages, useServerNow } from '@settee/console/internal/web'
import type { Column } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { TopicDetail } from '../src/api.ts'
import { toWrittenTopic } from '../src/protocol/topic-name.ts'
import { messageLink, mq } from './api.ts'
import { pageMessages } from './page-messages.ts'
import { useSelection } from './selection.tsx'

type Half = TopicDetail['halves'][number] & { readonly keys?: readonly string[] | null | undefined }

const pageLength = 50

export function Halves({ detail }: { readonly detail: TopicDetail }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const { topic, halves, halfCount } = detail
  const { cursor: skip = 0, pager } = usePages<number>(topic)
  const query = useAnswer(mq, 'halves', { topic, skip, limit: pageLength, keys: true }, true)
  // A viewer may not read the keys, and sees only the halves that the topic lists.
  const rows: readonly Half[] = query.data?.items ?? halves.slice(skip, skip + pageLength)
  const { selected, column } = useSelection(rows, ({ id }) => id)
  const columns: readonly Column<Half>[] = [
    column,
    {
      key: 'id',
      title: t('messageId'),
      place: 'wide',
      render: ({ id }) => (
        <a className="mq-name" href={messageLink({ topic, id, offset: null })}>
          <code>{id}</code>
        </a>
      ),
    },
    {
      key: 'keys',
      title: t('keys'),
      render: ({ keys }) => (keys?.length ? <UserText text={keys.join(', ')} /> : null),
    },
    { key: 'at', title: t('at.half'), render: ({ at }) => format.time(at, now) },
  ]
  return (
    <section className="panel stack mq-dead">
      <div className="head-row">
        <h2>{t('halfCount')}</h2>
        <span className="quiet digits">{format.count(halfCount)}</span>
        <div className="head-row head-row-end">
          <EndDialog topic={topic} halves={selected} outcome="commit" />
          <EndDialog topic={topic} halves={selected} outcome="rollback" />
        </div>
      </div>
      <RecordTable label={t('halfCount')} columns={columns} rows={rows} rowKey={({ id }) => id} />
      {pager(
        rows.length > 0 && skip + pageLength < halfCount ? skip + pageLength : undefined,
        rows.length === 0,
      )}
    </section>
  )
}

function EndDialog(props: {
  readonly topic: string
  readonly halves: readonly Half[]
  readonly outcome: 'commit' | 'rollback'
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { topic, halves, outcome } = props
  const count = halves.length
  return (
    <ReasonDialog
      api={mq}
      method="endHalf"
      request={halves.map(({ id }) => ({ topic, id, outcome }))}
      action={count > 1 ? `${t(outcome)} ${count}` : t(outcome)}
      subject={toWrittenTopic(topic)}
      isDisabled={count === 0}
      isReady={count > 0}
    >
      <p>{t(`${outcome}Hint`, { count })}</p>
      <Sample
        count={count}
        lines={halves.map(({ id, keys }) => [...(keys ?? []), id].join(' · '))}
      />
    </ReasonDialog>
  )
}
