/** The list of open, ended and archived sagas or workflows, with its filters. */
import {
  ArchivePager,
  archivePresets,
  FilterLinks,
  follow,
  UserText,
} from '@settee/console/internal/web'
import { Found, linkTo, RecordTable, SearchField } from '@settee/console/internal/web'
import { sinceAndUntilOf, timeRangeFields, timeRangeOf } from '@settee/console/internal/web'
import { TimeRangePicker, useAnswer, useMessages, useServerNow } from '@settee/console/internal/web'
import type { Column, PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { WaitView } from '../src/api.ts'
import { matchesName, parseFullName } from '../src/protocol/full-name.ts'
import type { SharedApi } from './api.ts'
import type { Named } from './api.ts'
import { groupLabel, StatusLabel, Waits } from './components.tsx'
import { listPageOf, titleOf, useVersions, type KindView } from './kind.ts'

type Item = Named<Record<'id' | 'version' | 'status' | 'why', string>> & {
  readonly startedAt: number
  readonly hasLaterRun?: boolean | undefined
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
  readonly renderMark?: (row: Row) => ReactNode
  /** Shown above the table. */
  readonly renderActions?: (rows: readonly Row[], filter: ListFilter) => ReactNode
}

export function InstanceList<Row extends Item>(props: ListProps<Row>): ReactNode {
  const { kind, fields, limit } = props
  const { t } = useMessages(kind.messages)
  const columns = useColumns(props)
  const { [kind.name]: name = '', app, before } = fields
  const groups = kind.groups.flatMap((one) => (one === 'open' ? [one, 'waiting'] : one))
  const only = groups.find((one) => one === fields['only'])
  const range = timeRangeOf(fields)
  const page = listPageOf(kind, name)
  const searches = useSearches(props)
  const texts = Object.fromEntries(searches.map(({ field }) => [field, fields[field] || undefined]))
  const selection = { [kind.name]: name, only, app, ...texts }
  const filter = { ...selection, ...timeRangeFields(range) }
  // The counts are kept for each version, so they would not match a list that is narrowed further.
  const isNarrowed = Object.values({ ...texts, ...timeRangeFields(range) }).some(Boolean)
  const countOf = useCounts(kind, name, app)
  const links = [undefined, ...groups].map((group) => ({
    to: linkTo(page, { ...filter, only: group }),
    name: group === undefined ? t('all') : groupLabel(t, group),
    isCurrent: group === only,
    count: group === undefined || isNarrowed ? undefined : countOf(group),
    isProblem: group === 'stuck',
  }))
  const request: ListFilter = { ...selection, ...sinceAndUntilOf(range) }
  const query = useAnswer(kind.api as SharedApi, 'list', { ...request, before, limit }, true)
  return (
    <>
      <div className="toolbar">
        <FilterLinks label={t('state')} links={links} />
        <div className="toolbar durable-searches">
          {searches.map(({ field, label }) => (
            <SearchField
              key={field}
              label={label}
              value={fields[field] ?? ''}
              onChange={(next) =>
                follow(linkTo(page, { ...filter, [field]: next }), { replace: true })
              }
            />
          ))}
        </div>
        <TimeRangePicker page={page} fields={filter} range={range} presets={archivePresets} />
        {app && <a href={linkTo(page, { ...filter, app: undefined })}>{t('onlyApp', { app })}</a>}
      </div>
      <Found query={query}>
        {({ items, next, archive }) => {
          const rows = items as readonly Item[] as readonly Row[]
          return (
            <div className="panel stack">
              {props.renderActions?.(rows, request)}
              {rows.length === 0 ? (
                <p className="quiet">{t(next ? 'archive.searchOn' : 'none')}</p>
              ) : (
                <RecordTable label={t('nav')} columns={columns} rows={rows} rowKey={props.pageOf} />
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
  return (group) =>
    versions.some(({ counts }) => group in counts)
      ? versions.reduce((sum, { counts }) => sum + (counts[group] ?? 0), 0)
      : undefined
}

function useColumns<Row extends Item>({ kind, pageOf, renderMark }: ListProps<Row>): Column<Row>[] {
  const { messages } = kind
  const { t, format } = useMessages(messages)
  const now = useServerNow()
  return [
    {
      key: 'id',
      title: t('id'),
      place: 'lead',
      render: (one) => (
        <span className="saga-lead">
          {renderMark?.(one)}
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
      render: ({ status }) => <StatusLabel status={status} messages={messages} />,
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
}
