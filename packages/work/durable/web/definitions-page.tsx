/** Lists all definitions of a kind with their counts, or the versions of one, above their instances. */
import {
  ApplicationLink,
  BackLink,
  CodeSnippet,
  EmptyState,
  UserText,
} from '@settee/console/internal/web'
import { IncidentNotices, Label, linkTo, Loaded, PageHead } from '@settee/console/internal/web'
import { Panel, RecordTable, useAnswer, useMessages } from '@settee/console/internal/web'
import type { Column, PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { matchesName, parseFullName } from '../src/protocol/full-name.ts'
import type { SharedApi } from './api.ts'
import type { Version } from './api.ts'
import { groupLabel } from './components.tsx'
import { listPageOf, titleOf, useVersions, type KindView } from './kind.ts'

interface DefinitionsProps extends PageProps {
  readonly kind: KindView
  readonly list: ReactNode
  /** Shown below the list. */
  readonly children?: ReactNode
  /** Shown beside the title. */
  readonly actions?: ReactNode
}

export function DefinitionsPage(props: DefinitionsProps): ReactNode {
  const { kind, fields, list } = props
  const { t } = useMessages(kind.messages)
  const chosen = fields[kind.name] ?? ''
  const chosenName = parseFullName(chosen).name
  return (
    <>
      {chosen === '' ? null : <BackLink to={linkTo(listPageOf(kind, ''))}>{t('nav')}</BackLink>}
      <div className="head-row">
        <PageHead title={chosen || t('nav')} {...(chosen === '' && { hint: t('hint') })} />
        <div className="head-row-end">{props.actions}</div>
      </div>
      <IncidentNotices
        fits={({ id, values }) =>
          ['unserved', 'full'].some((one) => id.startsWith(`${kind.name}:${one}:`)) &&
          (chosen === '' || values[kind.name] === chosen)
        }
      />
      <Loaded query={useVersions(kind)}>
        {(versions) =>
          versions.length === 0 ? (
            <NoDefinitions {...props} />
          ) : (
            <>
              <Definitions
                kind={kind}
                rows={versions.filter((one) =>
                  matchesName(chosenName, parseFullName(titleOf(one))),
                )}
              />
              {list}
              {props.children}
            </>
          )
        }
      </Loaded>
    </>
  )
}

/** The archive may still have instances whose definitions were removed. */
function NoDefinitions({ kind, list }: DefinitionsProps): ReactNode {
  const { t } = useMessages(kind.messages)
  const { data } = useAnswer(kind.api as SharedApi, 'list', { only: 'open', limit: 1 })
  if ((data?.archive?.sizeBytes ?? 0) > 0) return list
  return (
    <EmptyState title={t('emptyTitle')} hint={t('emptyHint')}>
      <CodeSnippet code={kind.snippet} />
    </EmptyState>
  )
}

function Definitions({
  kind,
  rows,
}: {
  readonly kind: KindView
  readonly rows: readonly Version[]
}): ReactNode {
  const { t, format } = useMessages(kind.messages)
  const linkOf = (name: string, only?: string) =>
    linkTo(listPageOf(kind, name), { [kind.name]: name, only })
  const columns: Column<Version>[] = [
    {
      key: 'saga',
      title: t('definition'),
      place: 'lead',
      render: (one) => (
        <span className="durable-text">
          <a href={linkOf(titleOf(one))}>
            <UserText text={titleOf(one)} />
          </a>{' '}
          {one.isPaused ? <Label tone="waiting">{t('paused')}</Label> : null}
        </span>
      ),
    },
    {
      key: 'app',
      title: t('app'),
      render: ({ app }) => (app ? <ApplicationLink application={app} /> : null),
    },
    { key: 'workers', title: t('workers'), align: 'end', render: (one) => one.workerCount },
    ...kind.groups.map((group): Column<Version> => ({
      key: group,
      title: groupLabel(t, group),
      align: 'end',
      render(one) {
        const count = format.count(one.counts[group]!)
        return one.counts[group] === 0 ? null : (
          <a href={linkOf(titleOf(one), group)}>
            {group === 'stuck' ? <Label tone="bad">{count}</Label> : count}
          </a>
        )
      },
    })),
  ]
  return (
    <Panel title={t('definitions')} aside={t('kept')}>
      <RecordTable label={t('definitions')} columns={columns} rows={rows} rowKey={titleOf} />
    </Panel>
  )
}
