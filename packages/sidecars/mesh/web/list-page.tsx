/** The page that lists all sidecars. */
import {
  CodeSnippet,
  EmptyState,
  follow,
  Label,
  linkTo,
  Loaded,
  namespaceOf,
  NamespaceSwitch,
  usePages,
  UserText,
} from '@settee/console/internal/web'
import {
  PageHead,
  RecordTable,
  SearchField,
  suggestControlPlaneUrl,
  useAnswer,
  useMessages,
} from '@settee/console/internal/web'
import type { Column, PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { problemsOf, type SidecarRow } from '../src/api.ts'
import { mesh } from './api.ts'
import { pageMessages } from './page-messages.ts'
import './section.css'

const tones = { serving: 'good', draining: 'active', silent: 'bad', unreadable: 'bad' } as const

export function ListPage({ fields }: PageProps): ReactNode {
  const { text = '' } = fields
  const { namespace, isInNamespace } = namespaceOf(fields)
  const { t } = useMessages(pageMessages)
  const columns = useColumns()
  const { cursor: skip = 0, pager } = usePages<number>(text)
  const query = useAnswer(mesh, 'list', { text, skip: skip || undefined }, true)
  const rows = (query.data?.sidecars ?? []).filter(isInNamespace)
  const search = (next: string) =>
    follow(linkTo('/mesh', { ...fields, text: next }), { replace: true })
  return (
    <>
      <PageHead title={t('nav')} hint={t('hint')} />
      <Loaded query={query}>
        {({ sidecars, omittedCount }) =>
          sidecars.length === 0 && skip === 0 && text === '' && !query.isPlaceholderData ? (
            <EmptyState title={t('emptyTitle')} hint={t('emptyHint')}>
              <CodeSnippet
                code={`settee mesh run sidecar.yaml --url ${suggestControlPlaneUrl()}`}
              />
            </EmptyState>
          ) : (
            <>
              <div className="toolbar">
                <SearchField label={t('search')} value={text} onChange={search} />
                <NamespaceSwitch
                  page="/mesh"
                  fields={fields}
                  namespaces={sidecars.map((row) => row.namespace)}
                />
              </div>
              {rows.length === 0 ? (
                <EmptyState title={t('noMatch', { text: text || namespace })} />
              ) : (
                <div className="panel still-list">
                  <RecordTable
                    label={t('nav')}
                    columns={columns}
                    rows={rows}
                    rowKey={(row) => row.instance}
                  />
                </div>
              )}
              {pager(omittedCount > 0 ? skip + sidecars.length : undefined)}
            </>
          )
        }
      </Loaded>
    </>
  )
}

export function Omitted({ count }: { readonly count: number }): ReactNode {
  const { t } = useMessages(pageMessages)
  return count > 0 ? <p className="quiet">{t('omitted', { count })}</p> : null
}

export function SidecarState({ sidecar }: { readonly sidecar: SidecarRow }): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <span className="mesh-labels">
      <Label tone={tones[sidecar.state]}>{t(`state.${sidecar.state}`)}</Label>
      {problemsOf(sidecar).map((problem) => (
        <Label key={problem} tone={problem === 'endpoints' ? 'waiting' : 'bad'}>
          {t(`problem.${problem}`)}
        </Label>
      ))}
    </span>
  )
}

export function nameOf({ name, namespace }: SidecarRow): string {
  return namespace === 'default' ? name : `${name} (${namespace})`
}

function useColumns(): readonly Column<SidecarRow>[] {
  const { t, format } = useMessages(pageMessages)
  const counts = [
    ['connections', 'connectionCount'],
    ['requests', 'requestCount'],
    ['failures', 'failureCount'],
  ] as const
  return [
    {
      key: 'sidecar',
      title: t('sidecar'),
      place: 'lead',
      render: (row) => (
        <a className="row-link" href={linkTo('/mesh/:name', { name: row.id })}>
          <UserText text={nameOf(row)} /> <span className="quiet">{row.id}</span>
        </a>
      ),
    },
    {
      key: 'state',
      title: t('state'),
      place: 'wide',
      isObvious: true,
      render: (row) => <SidecarState sidecar={row} />,
    },
    { key: 'address', title: t('address'), render: (row) => row.ip },
    {
      key: 'configuration',
      title: t('configuration'),
      render: ({ report }) =>
        report &&
        t(`source.${report.configuration.source}`, { version: report.configuration.version }),
    },
    ...counts.map(([key, field]): Column<SidecarRow> => ({
      key,
      title: t(key),
      align: 'end',
      render: ({ report }) => report && format.count(report[field]),
    })),
  ]
}
