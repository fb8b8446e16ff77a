/** The foot of a list that includes an archive: how far back that reaches, its gaps, and paging. */
import { LeftOutlined, RightOutlined } from '@ant-design/icons'
import type { ArchiveStatus } from '@settee/boot/internal/archive-api'
import { Button } from 'antd'
import type { ReactNode } from 'react'
import { useServerNow } from '../live/answers.ts'
import { useMessages } from '../messages/language.tsx'
import type { TimeRange } from '../time-range.ts'

/** An archive keeps 30 days by default. */
export const archivePresets: readonly number[] = [15, 60, 1440, 7 * 1440]

/** Returns the fields `since` and `until` of a request to a list with an archive. */
export function sinceAndUntilOf({
  minutes,
  from,
  to,
}: TimeRange): Record<'since' | 'until', string | undefined> {
  const format = (at?: number) => (at === undefined ? undefined : new Date(at).toISOString())
  return { since: minutes === undefined ? format(from) : `${minutes}m`, until: format(to) }
}

export function ArchivePager(props: {
  readonly archive: ArchiveStatus | undefined
  /** The link to the first page, unless this is the first page. */
  readonly first: { readonly to: string; readonly name: string } | false
  /** The link to the next page, unless this is the last page. */
  readonly next: { readonly to: string; readonly name: string } | false
}): ReactNode {
  const { t, format } = useMessages()
  const now = useServerNow()
  const { archive, first, next } = props
  const shared = archive?.isShared ? 'Shared' : ''
  const reach =
    archive?.maxBytes === 0
      ? t('archive.off')
      : archive?.oldestAt != null &&
        t(`archive.reach${archive.isDurable ? shared : 'InMemory'}`, {
          time: format.time(archive.oldestAt, now),
          size: format.bytes(archive.sizeBytes),
          limit: format.bytes(archive.maxBytes),
        })
  return (
    <>
      {archive?.gaps.map(({ from, to, kind }, index) => (
        <p key={index} className="toned-notice" data-tone={kind === 'missing' ? 'waiting' : 'bad'}>
          {t(`archive.${kind}${shared}`, {
            period: t(from === 0 ? 'archive.before' : 'archive.between', {
              from: format.time(from, now),
              to: format.time(to, now),
            }),
          })}
        </p>
      ))}
      <div className="pager">
        <span className="quiet">{reach}</span>
        {first && (
          <Button href={first.to} icon={<LeftOutlined aria-hidden="true" />}>
            {first.name}
          </Button>
        )}
        {next && (
          <Button href={next.to} icon={<RightOutlined aria-hidden="true" />} iconPlacement="end">
            {next.name}
          </Button>
        )}
      </div>
    </>
  )
}
