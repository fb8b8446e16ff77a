/**
 * The columns of the trace list: name, business key, error, relative duration, services, spans and
 * start time.
 */
import {
  Label,
  linkTo,
  shortText,
  useMessages,
  UserText,
  useServerNow,
  type Column,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { TraceSummary } from '../src/api.ts'
import { formatElapsed } from './elapsed.ts'
import { pageMessages } from './page-messages.ts'

/** The maximum number of services that a row lists. */
const maxServices = 4

export function useTraceColumns(slowestMs: number): readonly Column<TraceSummary>[] {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  return [
    {
      key: 'trace',
      title: t('list.trace'),
      place: 'lead',
      render: ({ traceId, name, service, error }) => (
        <>
          <a className="row-link" href={linkTo('/traces/:traceId', { traceId })}>
            <UserText text={name || t('trace.unnamed')} lines={1} />
          </a>{' '}
          <span className="quiet">
            <UserText text={service} lines={1} />
          </span>
          {error ? <span className="trace-error">{shortText(error, 200)}</span> : null}
        </>
      ),
    },
    {
      key: 'key',
      title: t('list.businessKey'),
      render: ({ businessKey }) => (businessKey ? <code>{shortText(businessKey, 24)}</code> : null),
    },
    {
      key: 'errors',
      title: t('list.errors'),
      place: 'mark',
      render: ({ errorCount }) =>
        errorCount === 0 ? null : (
          <Label tone="bad">{t('trace.failedCount', { count: errorCount })}</Label>
        ),
    },
    {
      key: 'duration',
      title: t('list.duration'),
      place: 'wide',
      render: ({ durationMs, errorCount }) => (
        <DurationBar
          text={formatElapsed(durationMs, t)}
          share={slowestMs === 0 ? 0 : durationMs / slowestMs}
          isFailed={errorCount > 0}
        />
      ),
    },
    {
      key: 'services',
      title: t('list.services'),
      place: 'fill',
      render: (trace) => (trace.services.length < 2 ? null : <OtherServices trace={trace} />),
    },
    {
      key: 'spans',
      title: t('trace.spans'),
      align: 'end',
      render: ({ spanCount }) => format.count(spanCount),
    },
    {
      key: 'began',
      title: t('trace.began'),
      isObvious: true,
      align: 'end',
      render: ({ startedAt }) => format.time(startedAt, now),
    },
  ]
}

function DurationBar(props: {
  readonly text: string
  readonly share: number
  readonly isFailed: boolean
}): ReactNode {
  return (
    <span className="duration-bar" data-failed={props.isFailed || undefined}>
      <span className="digits">{props.text}</span>
      <span className="duration-track">
        <i style={{ width: `${100 * props.share}%` }} />
      </span>
    </span>
  )
}

/** Lists the services other than that of the root span. */
function OtherServices({ trace }: { readonly trace: TraceSummary }): ReactNode {
  const { t } = useMessages(pageMessages)
  const names = trace.services.filter((one) => one !== trace.service).map((one) => shortText(one))
  const listedNames = names.slice(0, maxServices).join(', ')
  const count = names.length - maxServices
  return (
    <span title={names.join(', ')}>
      {count > 0 ? t('list.andMore', { names: listedNames, count }) : listedNames}
    </span>
  )
}
