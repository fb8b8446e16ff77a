/** The change log: operator, change, reason, old and new values, and a button to revert. */
import { describeAttempt, formatAction, type Change } from '@settee/boot/internal/api'
import type { ReactNode } from 'react'
import { Label, type Tone } from '../components/label.tsx'
import { EmptyState, Loaded } from '../components/load-state.tsx'
import { PageHead } from '../components/page-head.tsx'
import { usePages } from '../components/pager.tsx'
import { ReasonDialog } from '../components/reason-dialog.tsx'
import { RecordTable, type Column } from '../components/record-table.tsx'
import { StillList } from '../components/still-list.tsx'
import { UserText } from '../components/user-text.tsx'
import { system, useAnswer, useServerNow } from '../live/answers.ts'
import { findModule, useSections, useModuleMessage } from '../use-sections.ts'
import { useMessages } from '../messages/language.tsx'
import type { MessageValues } from '../messages/translate.ts'

const pageSize = 100

export function ChangesPage(): ReactNode {
  const { t } = useMessages()
  const { cursor, pager } = usePages<number>()
  return (
    <>
      <PageHead title={t('changes.nav')} hint={t('changes.hint')} />
      <ChainHead />
      <Loaded query={useAnswer(system, 'changes', { limit: pageSize + 1, before: cursor })}>
        {(changes) =>
          changes.length === 0 ? (
            <EmptyState title={t('changes.none')} hint={t('changes.noneHint')} />
          ) : (
            <>
              <StillList key={cursor} rows={changes.slice(0, pageSize)} rowKey={keyOf}>
                {(rows) => <ChangeTable changes={rows} />}
              </StillList>
              {pager(changes.length > pageSize ? changes[pageSize - 1]!.id : undefined)}
            </>
          )
        }
      </Loaded>
    </>
  )
}

export function ChangeTable({ changes }: { readonly changes: readonly Change[] }): ReactNode {
  const { t } = useMessages()
  return (
    <RecordTable label={t('changes.nav')} columns={useColumns()} rows={changes} rowKey={keyOf} />
  )
}

function ChainHead(): ReactNode {
  const { t } = useMessages()
  const { data } = useAnswer(system, 'chain')
  if (data === undefined || data.linkCount === 0) return null
  return (
    <>
      {data.break && (
        <p className="error-text" role="alert">
          {t('changes.broken', data.break)}
        </p>
      )}
      <p className="quiet">
        {t('changes.head')} <code>{data.head}</code>
      </p>
    </>
  )
}

const keyOf = ({ id }: Change): string => String(id)

const tones: Readonly<Record<Change['outcome'], Tone>> = {
  underWay: 'active',
  pending: 'active',
  failed: 'bad',
  done: 'good',
  refused: 'calm',
  lost: 'waiting',
}

function useColumns(): readonly Column<Change>[] {
  const { t, format } = useMessages()
  const translateMessage = useModuleMessage()
  const now = useServerNow()
  return [
    {
      key: 'when',
      title: t('changes.when'),
      isObvious: true,
      render: ({ at }) => format.time(at, now),
    },
    {
      key: 'who',
      title: t('changes.who'),
      isObvious: true,
      render: ({ by }) => (
        <strong>
          <UserText text={by} />
        </strong>
      ),
    },
    {
      key: 'what',
      title: t('changes.what'),
      place: 'lead',
      render: (change) => (
        <span className="stacked">
          <Description change={change} />
          <span className="quiet">{change.why || t('changes.noReason')}</span>
        </span>
      ),
    },
    {
      key: 'difference',
      title: t('changes.difference'),
      place: 'wide',
      render: (change) =>
        change.before === '' && change.after === '' ? null : <Difference change={change} />,
    },
    {
      key: 'outcome',
      title: t('changes.outcome'),
      place: 'wide',
      render: (change) => (
        <span className="stacked">
          <Label tone={tones[change.outcome]}>{t(`changes.${change.outcome}`)}</Label>
          {change.outcome === 'lost' ? <span>{t('changes.lostHint')}</span> : null}
          {change.refusal === '' ? null : (
            <span className="quiet">
              {translateMessage({ ...change, message: change.refusal })}
            </span>
          )}
          {change.outcome === 'done' ? <Undo change={change} /> : null}
        </span>
      ),
    },
  ]
}

/** Only a change that was accepted is described by its effect. */
function Description({ change }: { readonly change: Change }): ReactNode {
  const { t } = useMessages()
  const translateMessage = useModuleMessage()
  const { method, request, outcome, message } = change
  if (outcome !== 'refused' && message !== describeAttempt(change))
    return <span>{translateMessage(change, `change.${method}`, request as MessageValues)}</span>
  return <UserText text={t('changes.attempt', { action: formatAction(change) })} />
}

/** The modules whose changes record a status by its name in the API, such as `resting`. */
const modulesWithStatuses = ['saga', 'workflow']

function Difference({ change: { module, before, after } }: { readonly change: Change }): ReactNode {
  const translateMessage = useModuleMessage()
  const texts = findModule(useSections(), module)?.messages.en ?? {}
  // Any other value, such as a list of ids, must stay as it is.
  const label = (value: string): string =>
    modulesWithStatuses.includes(module) && Object.hasOwn(texts, `status.${value}`)
      ? translateMessage({ module, message: value }, `status.${value}`)
      : value
  return (
    <span className="difference">
      {before === '' ? null : <del>{label(before)}</del>}
      {after === '' ? null : <ins>{label(after)}</ins>}
    </span>
  )
}

function Undo({ change }: { readonly change: Change }): ReactNode {
  const { t } = useMessages()
  const { module, undo, isSuperseded, isExpired } = change
  const section = findModule(useSections(), module)
  if (isExpired) return <span className="quiet">{t('changes.expired')}</span>
  if (undo === null)
    return <span className="quiet">{t(isSuperseded ? 'changes.superseded' : 'changes.final')}</span>
  if (section === undefined) return <code>{`${module} ${undo.method}`}</code>
  return (
    <ReasonDialog
      api={section.api}
      method={undo.method}
      request={undo.request}
      action={t('changes.undo')}
      title={t('changes.undoTitle')}
    >
      <p>
        <Description change={change} />
      </p>
      <Difference change={change} />
    </ReasonDialog>
  )
}
