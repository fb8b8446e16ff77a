/** Lists the applications that have settings, and the documents of other groups. */
import {
  follow,
  linkTo,
  Loaded,
  namespaceOf,
  NamespaceSwitch,
  PageHead,
  Panel,
  RecordTable,
  UserText,
} from '@settee/console/internal/web'
import { SearchField, useAnswer, useServerNow, useMessages } from '@settee/console/internal/web'
import type { Column, PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import {
  isInternalGroup,
  settingsGroup,
  type ApplicationRow,
  type DocumentRow,
} from '../src/api.ts'
import { config, documentPage, linkToApplication } from './api.ts'
import { pageMessages } from './page-messages.ts'
import { ApplicationStatus } from './settings-card.tsx'

/** The maximum number of documents in the store. The page loads all of them. */
const maxDocuments = 10_000

export function ListPage({ fields }: PageProps): ReactNode {
  const { text = '' } = fields
  const { isInNamespace } = namespaceOf(fields)
  const applications = useAnswer(config, 'applications')
  const documents = useAnswer(config, 'documents', { limit: maxDocuments })
  const allRows = [...(applications.data ?? []), ...(documents.data ?? [])]
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const matchesFilter = (...names: string[]) =>
    names.join(' ').toLowerCase().includes(text.toLowerCase())
  return (
    <>
      <PageHead title={t('settings')} hint={t('hint')} />
      <div className="toolbar">
        <SearchField
          label={t('search')}
          value={text}
          onChange={(next) =>
            follow(linkTo('/config', { ...fields, text: next }), { replace: true })
          }
        />
        <NamespaceSwitch
          page="/config"
          fields={fields}
          namespaces={allRows.map((row) => row.namespace)}
        />
      </div>
      <Loaded query={applications}>
        {(rows) => (
          <List
            title={t('applications')}
            rows={rows
              .filter(isInNamespace)
              .filter((row) => matchesFilter(row.application, row.namespace))}
            nameOf={(row) => row.application}
            linkOf={linkToApplication}
            lastColumn={{
              title: t('instances'),
              isObvious: true,
              render: (row) => <ApplicationStatus row={row} />,
            }}
          />
        )}
      </Loaded>
      <Loaded query={documents}>
        {(rows) => (
          <List
            title={t('documents')}
            rows={rows
              .filter(isInNamespace)
              .filter(
                (row) =>
                  row.group !== settingsGroup &&
                  matchesFilter(row.dataId, row.group, row.namespace),
              )}
            nameOf={(row) => `${row.group} / ${row.dataId}`}
            linkOf={({ group, dataId, namespace }) =>
              linkTo(documentPage, { group, dataId, namespace })
            }
            lastColumn={{ title: t('changed'), render: (row) => format.time(row.at, now) }}
          />
        )}
      </Loaded>
    </>
  )
}

function List<Row extends ApplicationRow | DocumentRow>(props: {
  readonly title: string
  readonly rows: readonly Row[]
  readonly nameOf: (row: Row) => string
  readonly linkOf: (row: Row) => string
  readonly lastColumn: Omit<Column<Row>, 'key'>
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { title, rows, nameOf, linkOf } = props
  const count = rows.length
  const columns: readonly Column<Row>[] = [
    {
      key: 'name',
      title: t('name'),
      place: 'lead',
      render: (row) => (
        <>
          <a className="row-link" href={linkOf(row)}>
            <UserText text={nameOf(row)} />
          </a>{' '}
          {'group' in row && isInternalGroup(row.group) && (
            <span className="quiet">{t('readOnlyMark')}</span>
          )}
        </>
      ),
    },
    { key: 'namespace', title: t('namespace'), render: (row) => row.namespace },
    { key: 'version', title: t('version'), render: (row) => row.version || null },
    { key: 'last', align: 'end', ...props.lastColumn },
  ]
  return (
    <Panel title={title} aside={count}>
      {count === 0 ? (
        <p className="quiet">{t('none')}</p>
      ) : (
        <RecordTable label={title} columns={columns} rows={rows} rowKey={linkOf} />
      )}
    </Panel>
  )
}
