/** The list of open, ended and archived sagas or workflows, with its filters. */
import {
  ArchivePager,
  archivePresets,
  FilterLinks,
  follow,
  UserText,
} from '@settee/console/internal/web'
import { Found, Label, linkTo, RecordTable, SearchField } from '@settee/console/internal/web'
import { sinceAndUntilOf, timeRangeFields, timeRangeOf } from '@settee/console/internal/web'
import { TimeRangePicker, useAnswer, useMessages, useServerNow } from '@settee/console/internal/web'
import type { Column, PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { WaitView } from '../src/api.ts'
import { matchesName, parseFullName } from '../src/protocol/full-name.ts'
import type { SharedApi } from './api.ts'
import type { Named } from './api.ts'
import { groupLabel, StatusLabel, Waits } from './components.tsx'
import { ReportsPanel } from './dismiss-report.tsx'
import { listPageOf, titleOf, useVersions, type KindView } from './kind.ts'

type Item = Named<Record<'id' | 'version' | 'status' | 'why', string>> & {
  readonly startedAt: number
  readonly hasLaterRun?: boolean | undefined
  readonly isDismissed?: boolean | undefined
  readonly isPaused?: boolean | undefined
  readonly isArchived?: boolean | undefined
  readonly waits: readonly WaitView[]
}

/** The fields of a list request that select its items. */
export type ListFilter = Readonly<Record<string, string | undefined>>

interface ListProps<Row> extends PageProps {
  readonly kind: KindView
  readonly limit: number
  readonly pageOf: (row: Row) => string
  /** A further text filter: its field in the request and in the address, and its label. */
  readonly extraFilter?: { readonly field: string; readonly label: string }
  /** Precedes the id of a row. */
  readonly renderMark?: (row: Row, rows: readonly Row[]) => ReactNode
  /** Shown above the table. */
  readonly renderActions?: (rows: readonly Row[], filter: ListFilter) => ReactNode
}

export function InstanceList<Row extends Item>(props: ListProps<Row>): ReactNode {
  const { kind, fields, limit } = props
  const { t } = useMessages(kind.messages)
  const { [kind.name]: name = '', app, before } = fields
  const only = listGroups(kind).find((one) => one === fields['only'])
  const group = only === 'stuck' || only === 'reported' ? fields['group'] || undefined : undefined
  const range = timeRangeOf(fields)
  const page = listPageOf(kind, name)
  const searches = useSearches(props)
  const texts = Object.fromEntries(searches.map(({ field }) => [field, fields[field] || undefined]))
  const selection = { [kind.name]: name, only, group, app, ...texts }
  const filter = { ...selection, ...timeRangeFields(range) }
  const request: ListFilter = { ...selection, ...sinceAndUntilOf(range) }
  const query = useAnswer(kind.api as SharedApi, 'list', { ...request, before, limit }, true)
  const hasArchived = (query.data?.items as readonly Item[] | undefined)?.some(
    (one) => one.isArchived,
  )
  // The counts are kept for each version and omit the archive, so they would not match such a list.
  const isNarrowed = Object.values({ group, ...texts, ...timeRangeFields(range) }).some(Boolean)
  const countOf = useCounts(kind, name, app)
  const links = [undefined, ...listGroups(kind)].map((one) => ({
    to: linkTo(page, { ...filter, only: one, group: undefined }),
    name: one === undefined ? t('all') : groupLabel(t, one),
    isCurrent: one === only,
    count:
      one === undefined || isNarrowed || (one === only && hasArchived) ? undefined : countOf(one),
    isProblem: one === 'stuck' || one === 'reported',
  }))
  return (
    <>
      <div className="toolbar">
        <FilterLinks label={t('state')} links={links} />
        <Searches {...{ searches, page, filter }} />
        <TimeRangePicker page={page} fields={filter} range={range} presets={archivePresets} />
        {app && <a href={linkTo(page, { ...filter, app: undefined })}>{t('onlyApp', { app })}</a>}
        {group && <a href={linkTo(page, { ...filter, group: undefined })}>{t('onlyGroup')}</a>}
      </div>
      {only === 'reported' ? <ReportsPanel kind={kind} name={name} group={group} /> : null}
      <Found query={query}>
        {({ items, next, archive }) => {
          const rows = items as readonly Item[] as readonly Row[]
          return (
            <div className="panel stack">
              {props.renderActions?.(rows, request)}
              {rows.length === 0 ? (
                <p className="quiet">{t(next ? 'archive.searchOn' : 'none')}</p>
              ) : (
                <InstanceTable {...props} rows={rows} />
              )}
              <ArchivePager
                archive={archive}
                first={before !== undefined && { to: linkTo(page, filter), name: t('firstPage') }}
                next={
                  !!next && { to: linkTo(page, { ...filter, before: next }), name: t('nextPage') }
                }
              />
            </div>
          )
        }}
      </Found>
    </>
  )
}

function Searches(props: {
  readonly searches: ReturnType<typeof useSearches>
  readonly page: string
  readonly filter: Readonly<Record<string, unknown>>
}): ReactNode {
  const { searches, page, filter } = props
  return (
    <div className="toolbar durable-searches">
      {searches.map(({ field, label }) => (
        <SearchField
          key={field}
          label={label}
          value={(filter[field] as string | undefined) ?? ''}
          onChange={(next) => follow(linkTo(page, { ...filter, [field]: next }), { replace: true })}
        />
      ))}
    </div>
  )
}

function listGroups({ groups }: KindView): string[] {
  return groups.flatMap((one) => (one === 'open' ? ['reported', one, 'waiting'] : one))
}

function useSearches<Row>({
  kind,
  extraFilter,
}: ListProps<Row>): Record<'field' | 'label', string>[] {
  const { t } = useMessages(kind.messages)
  return [
    { field: 'text', label: t('search') },
    ...(extraFilter ? [extraFilter] : []),
    { field: 'attributes', label: t('search.attributes') },
    { field: 'errorCode', label: t('errorCode') },
  ]
}

/** Returns a function that counts a group. */
function useCounts(kind: KindView, name: string, app = ''): (group: string) => number | undefined {
  const versions = (useVersions(kind).data ?? [])
    .filter((one) => matchesName(name, parseFullName(titleOf(one))))
    .filter((one) => app === '' || one.app === app)
  // All versions and applications share their reports.
  const isWhole = app === '' && !name.includes('@')
  const { data: reports } = useAnswer(kind.api as SharedApi, 'reports')
  return (group) => {
    if (group === 'reported' && isWhole)
      return reports
        ?.filter((one) => name === '' || one.name === name)
        .reduce((sum, { count }) => sum + count, 0)
    return versions.some(({ counts }) => group in counts)
      ? versions.reduce((sum, { counts }) => sum + (counts[group] ?? 0), 0)
      : undefined
  }
}

function InstanceTable<Row extends Item>(
  props: ListProps<Row> & { readonly rows: readonly Row[] },
): ReactNode {
  const { kind, rows, pageOf, renderMark } = props
  const { messages } = kind
  const { t, format } = useMessages(messages)
  const now = useServerNow()
  const columns: Column<Row>[] = [
    {
      key: 'id',
      title: t('id'),
      place: 'lead',
      render: (one) => (
        <span className="saga-lead">
          {renderMark?.(one, rows)}
          <a href={pageOf(one)}>
            <UserText text={one.id} />
          </a>
        </span>
      ),
    },
    {
      key: 'state',
      title: t('state'),
      place: 'mark',
      render: ({ status, isPaused, isDismissed }) =>
        isDismissed ? (
          <Label tone="calm">{t('dismissed', { status: groupLabel(t, status) })}</Label>
        ) : (
          <StatusLabel {...{ status, isPaused, messages }} />
        ),
    },
    {
      key: 'saga',
      title: t('definition'),
      isObvious: true,
      render: (one) => <UserText text={titleOf(one)} />,
    },
    {
      key: 'at',
      title: t('startedAt'),
      render: ({ startedAt }) => (startedAt === 0 ? null : format.time(startedAt, now)),
    },
    {
      key: 'where',
      title: t('where'),
      place: 'wide',
      isObvious: true,
      render: ({ waits, why, hasLaterRun }) => (
        <div className="durable-text">
          {hasLaterRun ? <div>{t('hasLaterRun')}</div> : null}
          <Waits waits={waits.slice(0, 2)} />
          <UserText text={t.text(why)} lines={3} />
        </div>
      ),
    },
  ]
  return <RecordTable label={t('nav')} columns={columns} rows={rows} rowKey={pageOf} />
}
