/** The page that lists the runtimes of each application. */
import {
  CodeSnippet,
  EmptyState,
  follow,
  linkTo,
  Loaded,
  namespaceOf,
  NamespaceSwitch,
  PageHead,
} from '@settee/console/internal/web'
import {
  SearchField,
  suggestControlPlaneUrl,
  useAnswer,
  usePages,
  useMessages,
  type PageProps,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { groupByApplication } from '../src/api.ts'
import { runtime } from './api.ts'
import { ApplicationPanel } from './application-panel.tsx'
import { pageMessages } from './page-messages.ts'

export function ListPage({ fields }: PageProps): ReactNode {
  const { name = '' } = fields
  const { isInNamespace } = namespaceOf(fields)
  const { t } = useMessages(pageMessages)
  const { cursor: skip = 0, pager } = usePages<number>(name)
  const query = useAnswer(runtime, 'list', { name, skip: skip || undefined })
  const search = (next: string) =>
    follow(linkTo('/runtime', { ...fields, name: next }), { replace: true })
  const command = `settee runtime run --url ${suggestControlPlaneUrl()} --app-id orders --app-port 8000 -- python app.py`
  return (
    <>
      <PageHead title={t('nav')} hint={t('hint')} />
      <div className="toolbar">
        <SearchField label={t('search')} value={name} onChange={search} />
        <NamespaceSwitch
          page="/runtime"
          fields={fields}
          namespaces={(query.data?.runtimes ?? []).map((row) => row.namespace)}
        />
      </div>
      <Loaded query={query}>
        {({ runtimes, omittedCount }) =>
          runtimes.length > 0 || skip > 0 ? (
            <div className="stack">
              {groupByApplication(runtimes.filter(isInNamespace)).map((application) => (
                <ApplicationPanel key={application.title} application={application} />
              ))}
              {pager(omittedCount > 0 ? skip + runtimes.length : undefined)}
            </div>
          ) : name === '' ? (
            <EmptyState title={t('emptyTitle')} hint={t('emptyHint')}>
              <CodeSnippet code={command} />
            </EmptyState>
          ) : (
            <EmptyState title={t('noMatch', { name })} />
          )
        }
      </Loaded>
    </>
  )
}
