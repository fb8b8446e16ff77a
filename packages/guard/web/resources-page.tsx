/** All resources, as a page and as a card of the overview. */
import {
  Breakable,
  Card,
  CodeSnippet,
  Counts,
  EmptyState,
  follow,
  Label,
  linkTo,
  Loaded,
  PageHead,
  RecordTable,
  SearchField,
  useAnswer,
  useWords,
  type Column,
  type PageProps,
} from '@settee/console/web'
import type { ReactNode } from 'react'
import { recentSeconds, type Figures, type ResourceRow } from '../src/api.ts'
import { guard } from './api.ts'
import { guardWords } from './words.ts'

const maxRows = 200
const maxRowsOnCard = 5

export function ResourcesPage({ fields: { text = '' } }: PageProps): ReactNode {
  const { t } = useWords(guardWords)
  const columns = useColumns()
  const query = useAnswer(guard, 'resources')
  const wanted = text.trim().toLowerCase()
  const rows = (query.data ?? []).filter((row) =>
    `${ownerOf(row)} ${row.resource}`.toLowerCase().includes(wanted),
  )
  const search = (next: string) => follow(linkTo('/guard', { text: next }), { replace: true })
  return (
    <>
      <PageHead title={t('nav')} hint={t('hint')} />
      <Loaded query={query}>
        {(all) =>
          all.length === 0 ? (
            <EmptyState title={t('emptyTitle')} hint={t('emptyHint')}>
              <CodeSnippet code="await house.guard('stock.deduct', () => deduct(sku))" />
            </EmptyState>
          ) : (
            <>
              <div className="toolbar">
                <SearchField label={t('search')} value={text} onChange={search} />
              </div>
              {rows.length === 0 ? (
                <EmptyState title={t('noMatch', { text })} />
              ) : (
                <div className="panel still-list">
                  <RecordTable
                    label={t('nav')}
                    columns={columns}
                    rows={rows.slice(0, maxRows)}
                    rowKey={linkOf}
                  />
                </div>
              )}
              {rows.length > maxRows ? (
                <p className="quiet">{t('more', { count: rows.length - maxRows })}</p>
              ) : null}
            </>
          )
        }
      </Loaded>
    </>
  )
}

export function GuardCard(): ReactNode {
  const { t } = useWords(guardWords)
  return (
    <Card title={t('nav')} to={linkTo('/guard')}>
      <Loaded query={useAnswer(guard, 'resources')}>
        {(rows) => (
          <>
            <Counts
              counts={[
                { name: t('resources'), value: rows.length },
                { name: t('refusing'), value: rows.filter((row) => row.refusedCount > 0).length },
                { name: t('open'), value: rows.filter((row) => row.openCount > 0).length },
              ]}
            />
            <ul className="lines">
              {rows
                .filter((row) => row.rule !== null)
                .slice(0, maxRowsOnCard)
                .map((row) => (
                  <li key={linkOf(row)}>
                    <a href={linkOf(row)}>{row.resource}</a>
                    <Acting figures={row} />
                  </li>
                ))}
            </ul>
          </>
        )}
      </Loaded>
    </Card>
  )
}

/** The rule that acts. */
export function Acting({
  figures: { rule, refusedCount },
}: {
  readonly figures: Figures
}): ReactNode {
  const { t } = useWords(guardWords)
  if (rule === null) return null
  const tone = refusedCount === 0 ? 'active' : rule.kind === 'degrade' ? 'bad' : 'waiting'
  return (
    <Label tone={tone} title={`guard.${rule.kind}[${rule.index}]`}>
      {t(refusedCount === 0 ? 'wouldAct' : 'acts', { kind: t(`kind.${rule.kind}`) })}
    </Label>
  )
}

export function ownerOf({ application, namespace }: ResourceRow): string {
  return namespace === 'default' ? application : `${application} (${namespace})`
}

export function meanMsOf({ sumMs, endedCount }: Figures): number | undefined {
  return endedCount === 0 ? undefined : sumMs / endedCount
}

function linkOf({ application, resource, namespace }: ResourceRow): string {
  return linkTo('/guard/:application/:resource', { application, resource, namespace })
}

function useColumns(): readonly Column<ResourceRow>[] {
  const { t, format } = useWords(guardWords)
  const rates = (['passedCount', 'refusedCount', 'errorCount'] as const).map(
    (key): Column<ResourceRow> => ({
      key,
      title: t(key),
      align: 'end',
      render: (row) => format.rate(row[key] / recentSeconds),
    }),
  )
  return [
    {
      key: 'resource',
      title: t('resource'),
      place: 'lead',
      render: (row) => (
        <a className="row-link" href={linkOf(row)}>
          <Breakable text={row.resource} />
        </a>
      ),
    },
    { key: 'application', title: t('application'), render: ownerOf },
    ...rates,
    {
      key: 'latency',
      title: t('latency'),
      align: 'end',
      render: (row) =>
        row.endedCount === 0 ? null : t('unit.ms', { n: format.rate(meanMsOf(row)!) }),
    },
    {
      key: 'rule',
      title: t('acting'),
      place: 'wide',
      isObvious: true,
      render: (row) => row.rule && <Acting figures={row} />,
    },
  ]
}
