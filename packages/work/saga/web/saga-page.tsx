/** The page of one saga: what it waits for, and its log, which can be replayed on the graph. */
import {
  BackLink,
  Facts,
  Found,
  Label,
  linkTo,
  Loaded,
  Panel,
  Timeline,
} from '@settee/console/internal/web'
import {
  useAnswer,
  useServerNow,
  useTitle,
  useMessages,
  type PageProps,
} from '@settee/console/internal/web'
import {
  FailurePanel,
  LogPanel,
  PausedNotice,
  StatusLabel,
  stepLabel,
  toneOf,
  useSearchFacts,
  Waits,
} from '@settee/durable/internal/web'
import { Button } from 'antd'
import { useState, type ReactNode } from 'react'
import type { Drawing, EntryView, SagaDetail } from '../src/api.ts'
import { Actions, labelKeyOf } from './actions.tsx'
import { sagas } from './api.ts'
import { Findings, Graph } from './graph.tsx'
import { pageMessages, type SagaTranslator } from './page-messages.ts'
import { progressOf } from './progress.ts'

interface ReplayProps {
  readonly entries: readonly EntryView[]
  /** How many of the entries the graph reflects. */
  readonly count: number
  readonly onCount: (count: number) => void
}

const maxShownEntries = 200

export function SagaPage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { saga = '', id = '', startedAt } = fields
  useTitle(`${saga} ${id}`)
  const query = useAnswer(sagas, 'show', {
    saga,
    id,
    startedAt: startedAt === undefined ? undefined : Number(startedAt),
  })
  return (
    <>
      <BackLink to={linkTo('/sagas')}>{t('nav')}</BackLink>
      <Found key={`${saga}/${id}/${startedAt}`} query={query}>
        {(detail) => (
          <>
            <Head detail={detail} />
            <FailurePanel failure={detail.failure} />
            {detail.drawing ? (
              <History {...detail} drawing={detail.drawing} />
            ) : (
              <LiveHistory {...detail} />
            )}
            <LogPanel log={detail.log} />
          </>
        )}
      </Found>
    </>
  )
}

/** The last action or refusal, if any. A refused event is left out once a later one was consumed. */
function lastActionOf({ entries }: SagaDetail): SagaDetail['entries'] {
  const index = entries.findLastIndex(({ kind }) => /^(heard\.(?!event)|refused\.)/.test(kind))
  const action = entries[index]
  if (action === undefined) return []
  const isSuperseded =
    action.kind === 'refused.event' &&
    entries.slice(index).some(({ kind, name }) => kind === 'heard.event' && name === action.name)
  return isSuperseded ? [] : [action]
}

function Head({ detail }: { readonly detail: SagaDetail }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const { status, endedAt, traceId, input } = detail
  const searchFacts = useSearchFacts('saga', detail)
  const saga = `${detail.saga}@${detail.version}`
  const notices = [
    t.text(detail.why),
    status === 'abandoned' && t('wasAbandoned'),
    endedAt === null && detail.workerCount === 0 && t('unserved'),
  ]
  return (
    <div className="panel stack durable-text">
      <div className="head-row">
        <h1>{detail.id}</h1>
        <StatusLabel {...detail} />
        {detail.isArchived ? <Label tone="calm">{t('archive.label')}</Label> : null}
        <Actions detail={detail} />
      </div>
      {notices.filter(Boolean).map((notice, index) => (
        <p key={index} className="toned-notice" data-tone={toneOf(status)}>
          {notice}
        </p>
      ))}
      {endedAt === null && detail.isPaused ? <PausedNotice job={`saga:${saga}`} /> : null}
      <div>
        <Waits {...detail} />
        <div role="status">
          {[...lastActionOf(detail), ...detail.pending].map((entry, index) => (
            <p key={index}>
              {describeEntry(t, entry)}{' '}
              <span className="quiet">
                {format.time(entry.at, now)} {t.text(entry.why)}
              </span>
              {entry.result && <code className="breakable"> {entry.result}</code>}
            </p>
          ))}
        </div>
      </div>
      <Facts
        facts={[
          [
            t('definition'),
            <a key="saga" href={linkTo('/sagas/:saga', { saga })}>
              {saga}
            </a>,
          ],
          ...searchFacts,
          [t('startedAt'), format.time(detail.startedAt, now)],
          [t('endedAt'), endedAt && format.time(endedAt, now)],
          [
            t('trace'),
            traceId === '' ? null : (
              <a key="trace" href={linkTo('/traces/:traceId', { traceId })}>
                <code className="breakable">{traceId}</code>
              </a>
            ),
          ],
          [t('input'), input === '' ? null : <code key="input">{input}</code>],
        ]}
      />
    </div>
  )
}

function LiveHistory(detail: SagaDetail): ReactNode {
  const query = useAnswer(sagas, 'definition', { saga: `${detail.saga}@${detail.version}` })
  return <Loaded query={query}>{(drawing) => <History {...detail} drawing={drawing} />}</Loaded>
}

function History({
  status,
  entries,
  drawing,
}: SagaDetail & { readonly drawing: Drawing }): ReactNode {
  const [selectedCount, setSelectedCount] = useState<number>()
  const count = selectedCount ?? entries.length
  const replay = {
    entries,
    count,
    onCount: (next: number) =>
      setSelectedCount(next < entries.length ? Math.max(next, 1) : undefined),
  }
  const isOver = selectedCount === undefined && (status === 'abandoned' || status === 'dead')
  return (
    <div className="saga-columns">
      <Graph
        drawing={drawing}
        progress={progressOf(drawing.states, entries.slice(0, count), isOver)}
      >
        {entries.length === 0 ? null : <Replay {...replay} />}
      </Graph>
      <div className="stack">
        <Findings {...drawing} />
        <SagaLog {...replay} />
      </div>
    </div>
  )
}

function Replay({ entries, count, onCount }: ReplayProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const caption = `${count} / ${entries.length} · ${describeEntry(t, entries[count - 1] ?? entries.at(-1)!)}`
  const isPast = count < entries.length
  return (
    <div className="saga-replay">
      <Button aria-label={t('earlier')} onClick={() => onCount(count - 1)}>
        ←
      </Button>
      <input
        type="range"
        aria-label={t('replay')}
        aria-valuetext={caption}
        min={1}
        max={entries.length}
        value={count}
        onChange={({ target }) => onCount(target.valueAsNumber)}
      />
      <Button aria-label={t('later')} onClick={() => onCount(count + 1)}>
        →
      </Button>
      <Button type="primary" disabled={!isPast} onClick={() => onCount(Infinity)}>
        {t('live')}
      </Button>
      <p className="digits">
        <b>{t(isPast ? 'replay' : 'live')}</b> {caption}
      </p>
    </div>
  )
}

function SagaLog({ entries, count, onCount }: ReplayProps): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const from = Math.floor(Math.max(count - 1, 0) / maxShownEntries) * maxShownEntries
  const timelineItems = entries.slice(from, from + maxShownEntries).map((entry, index) => ({
    at: format.time(entry.at, now),
    tone: toneOf(entry.kind.split('.').at(-1)!),
    what: (
      <button
        type="button"
        aria-current={from + index + 1 === count ? 'step' : undefined}
        title={format.instant(entry.at, now)}
        onClick={() => onCount(from + index + 1)}
      >
        {describeEntry(t, entry)}
      </button>
    ),
    ...(entry.result && { who: <code>{entry.result}</code> }),
    why: t.text(entry.why),
  }))
  const aside =
    entries.length > maxShownEntries
      ? t('window', { from: from + 1, to: from + timelineItems.length })
      : t('sagaLogHint')
  return (
    <Panel
      title={t('sagaLog')}
      aside={entries.length === 0 ? t('none') : aside}
      className="saga-log durable-text"
    >
      <Timeline happenings={timelineItems} />
    </Panel>
  )
}

function describeEntry(t: SagaTranslator, { kind, step, name }: EntryView): string {
  const [category, subtype = ''] = kind.split('.')
  const values = { step: stepLabel(t, step), name }
  const actionText = t.orElse(kind, `entry.${category}`, {
    name,
    action: t(labelKeyOf(subtype, step), values),
  })
  return (
    t.orElse(actionText, `entry.${kind}`, values) +
    (category === 'end' && name !== '' ? ` → ${name}` : '')
  )
}
