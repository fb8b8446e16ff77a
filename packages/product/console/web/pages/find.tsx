/** The timeline of an xid, a business key or a name, across all services. */
import { timelinePageLength, type TimelineEntry } from '@settee/boot/internal/api'
import type { ReactNode } from 'react'
import { EmptyState, Loaded } from '../components/load-state.tsx'
import { PageHead } from '../components/page-head.tsx'
import { usePages } from '../components/pager.tsx'
import { Timeline, type Happening } from '../components/timeline.tsx'
import { system, useAnswer, useServerNow } from '../live/answers.ts'
import type { PageProps } from '../section-definition.ts'
import { useModuleMessage } from '../use-sections.ts'
import { useMessages } from '../messages/language.tsx'

export function FindPage({ fields }: PageProps): ReactNode {
  const { t } = useMessages()
  const key = fields['key'] ?? ''
  const toTimelineItem = useTimelineItemMapper()
  const { cursor: skip, pager } = usePages<number>(key)
  const query = useAnswer(system, 'find', { key, skip })
  return (
    <>
      <PageHead
        title={t('find.title', { key })}
        {...(query.data?.length && { hint: t('find.count', { count: query.data.length }) })}
      />
      <Loaded query={query}>
        {(timeline) =>
          timeline.length === 0 ? (
            <EmptyState title={t('find.none', { key })} hint={t('find.noneHint')} />
          ) : (
            <div className="panel search-timeline">
              <Timeline
                happenings={timeline.map((entry, index) =>
                  toTimelineItem(entry, timeline[index - 1]?.subject),
                )}
              />
            </div>
          )
        }
      </Loaded>
      {pager(
        query.data?.length === timelinePageLength ? (skip ?? 0) + timelinePageLength : undefined,
      )}
    </>
  )
}

/** The subject is shown only where it differs from that of the previous entry. */
function useTimelineItemMapper(): (entry: TimelineEntry, lastSubject?: string) => Happening {
  const { t, format } = useMessages()
  const translateMessage = useModuleMessage()
  const now = useServerNow()
  return (entry, lastSubject) => {
    const { module, at, kind, subject, why, values, page, count, lastAt, needsOperator } = entry
    const isChange = kind.startsWith('change.')
    const subjectLabel = isChange ? t('find.manual', { name: subject }) : subject
    const repeatLabel = t('find.repeated', { count, time: format.time(lastAt, now) })
    return {
      at: format.instant(at, now),
      tone: needsOperator ? 'bad' : isChange ? 'waiting' : 'active',
      what: translateMessage(entry, isChange ? kind : `timeline.${kind}`, values),
      who: (
        <>
          {subject === lastSubject ? null : page === '' ? (
            subjectLabel
          ) : (
            <a className="breakable" href={`#${page}`}>
              {subjectLabel}
            </a>
          )}{' '}
          {count === 1 ? null : repeatLabel}
        </>
      ),
      why: translateMessage({ module, message: why }),
    }
  }
}
