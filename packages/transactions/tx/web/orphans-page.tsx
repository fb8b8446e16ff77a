/**
 * Lists the changes whose transaction is unknown, for example after the control plane has lost its
 * state. An operator undoes or keeps all changes of a transaction together.
 */
import {
  BackLink,
  Breakable,
  CopyButton,
  EmptyState,
  linkTo,
  Loaded,
  PageHead,
  ReasonDialog,
  StillList,
  useAnswer,
  useServerNow,
  useMessages,
  type PageProps,
} from '@settee/console/internal/web'
import { useState, type ReactNode } from 'react'
import type { OrphanedBranch } from '../src/api.ts'
import { tx } from './api.ts'
import { shortXid, withoutJdbc } from './explain.ts'
import { RowImages } from './row-images.tsx'
import { pageMessages } from './page-messages.ts'

export function OrphansPage({ fields: { resource } }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <>
      <BackLink to={linkTo('/transactions')}>{t('nav')}</BackLink>
      <PageHead title={t('orphan.title')} />
      {resource !== undefined && (
        <a href={linkTo('/orphans')}>{t('orphan.only', { resource: withoutJdbc(resource) })}</a>
      )}
      <Loaded query={useAnswer(tx, 'orphans')}>
        {(all) => <Selection key={resource} all={all} resource={resource} />}
      </Loaded>
    </>
  )
}

/**
 * The changes of a transaction are decided together. So those in other databases are shown too, and
 * stay after its change in `resource` has been settled.
 */
function Selection(props: {
  readonly all: readonly OrphanedBranch[]
  readonly resource: string | undefined
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { all, resource } = props
  const [xids, setXids] = useState<ReadonlySet<string>>(new Set())
  const matching = all
    .filter(({ resourceId }) => (resource ?? resourceId) === resourceId)
    .map(xidOf)
  const shownXids = new Set([...xids, ...matching])
  if (shownXids.size > xids.size) setXids(shownXids)
  const orphans = all.filter(({ xid }) => shownXids.has(xid))
  return orphans.length === 0 ? (
    <EmptyState title={t('orphan.none')} hint={t('orphan.noneHint')} />
  ) : (
    <Orphans orphans={orphans} />
  )
}

/** The orphaned branches of one transaction. */
interface LostTransaction {
  readonly xid: string
  readonly orphans: readonly OrphanedBranch[]
}

const xidOf = ({ xid }: { readonly xid: string }): string => xid

function Orphans({ orphans }: { readonly orphans: readonly OrphanedBranch[] }): ReactNode {
  const { t } = useMessages(pageMessages)
  const [selectedXids, setSelectedXids] = useState<ReadonlySet<string>>(new Set())
  const byXid = Map.groupBy(orphans, xidOf)
  const lostTransactions = Array.from(byXid, ([xid, changes]) => ({ xid, orphans: changes }))
  const toggle = (xid: string): void => {
    const otherXids = [...selectedXids].filter((item) => item !== xid)
    setSelectedXids(new Set(selectedXids.has(xid) ? otherXids : [...otherXids, xid]))
  }
  const isAllSelected = lostTransactions.every(({ xid }) => selectedXids.has(xid))
  return (
    <>
      <div>
        <p>{t('orphan.cause')}</p>
        <p>{t('orphan.advice')}</p>
      </div>
      <div className="lost-choice">
        {lostTransactions.length === 1 ? null : (
          <label>
            <input
              type="checkbox"
              checked={isAllSelected}
              onChange={() => setSelectedXids(new Set(isAllSelected ? [] : byXid.keys()))}
            />
            {t('orphan.all', { count: lostTransactions.length })}
          </label>
        )}
        <SettleButton orphans={orphans.filter(({ xid }) => selectedXids.has(xid))} choice="undo" />
        <SettleButton orphans={orphans.filter(({ xid }) => selectedXids.has(xid))} choice="keep" />
      </div>
      <StillList rows={lostTransactions} rowKey={xidOf}>
        {(rows) => (
          <ul className="lost" aria-label={t('orphan.title')}>
            {/* Remove decided transactions immediately, even while the pointer is over the list. */}
            {rows
              .filter(({ xid }) => byXid.has(xid))
              .map((item) => (
                <LostTransactionItem
                  key={item.xid}
                  transaction={item}
                  isChosen={selectedXids.has(item.xid)}
                  onToggle={() => toggle(item.xid)}
                />
              ))}
          </ul>
        )}
      </StillList>
    </>
  )
}

function LostTransactionItem(props: {
  readonly transaction: LostTransaction
  readonly isChosen: boolean
  readonly onToggle: () => void
}): ReactNode {
  const { format } = useMessages(pageMessages)
  const now = useServerNow()
  const { xid, orphans } = props.transaction
  const since = Math.min(...orphans.map((orphan) => orphan.since))
  return (
    <li>
      <div className="lost-head">
        <label>
          <input type="checkbox" checked={props.isChosen} onChange={props.onToggle} />
          <code title={xid}>{shortXid(xid)}</code>
        </label>
        <CopyButton what="xid" text={xid} />
        <span className="quiet">{format.time(since, now)}</span>
      </div>
      <div className="lost-changes">
        {orphans.map((orphan) => (
          <OrphanChanges key={`${orphan.branchId} ${orphan.resourceId}`} orphan={orphan} />
        ))}
      </div>
    </li>
  )
}

function OrphanChanges({ orphan }: { readonly orphan: OrphanedBranch }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { application, resourceId, rows, omittedRows } = orphan
  return (
    <div>
      <div>
        <strong>{application}</strong>{' '}
        <code className="quiet">
          <Breakable text={withoutJdbc(resourceId)} />
        </code>
      </div>
      {orphan.type === 'XA' ? <p>{t('xa.orphan')}</p> : null}
      {rows.map((row, index) => (
        <RowImages key={index} row={row} images={['before', 'after']} />
      ))}
      {omittedRows === 0 ? null : (
        <p className="quiet">{t('repair.omitted', { count: omittedRows })}</p>
      )}
    </div>
  )
}

function SettleButton(props: {
  readonly orphans: readonly OrphanedBranch[]
  readonly choice: 'undo' | 'keep'
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { choice } = props
  // A change that is reported while the dialog is open has not been seen, so it is left out.
  const [shownIds, setShownIds] = useState<ReadonlySet<string>>(new Set())
  const orphans = props.orphans.filter(({ branchId }) => shownIds.has(branchId))
  const applications = [...new Set(orphans.map(({ application }) => application))].join(', ')
  return (
    <ReasonDialog
      api={tx}
      method="settleOrphan"
      request={orphans.map(({ xid, branchId, resourceId }) => ({
        xid,
        branchId,
        resourceId,
        choice,
      }))}
      action={t(`orphan.${choice}`)}
      title={t(`orphan.${choice}Title`, { count: orphans.length, applications })}
      isDisabled={props.orphans.length === 0}
      isReady={orphans.length > 0}
      onOpen={() => setShownIds(new Set(props.orphans.map(({ branchId }) => branchId)))}
    >
      <p>{t(`orphan.${choice}Hint`)}</p>
    </ReasonDialog>
  )
}
