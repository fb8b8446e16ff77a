/**
 * The page of one transaction: its status or outcome, current wait, timeline, branches and locks.
 * It updates live.
 */
import {
  ApplicationLink,
  ApiError,
  BackLink,
  CopyButton,
  EmptyState,
  EraseButton,
  Facts,
  Label,
  linkTo,
  Loaded,
  useAnswer,
  useServerNow,
  useTitle,
  useMessages,
  type PageProps,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { TransactionDetail } from '../src/api.ts'
import { tx } from './api.ts'
import { Branches } from './branches.tsx'
import { explainOutcome, explainPhaseTwoEnd } from './explain.ts'
import { Locks } from './locks.tsx'
import { RepairNotice } from './repair.tsx'
import { StatusLabel } from './status.tsx'
import { StuckNotice } from './stuck-notice.tsx'
import { TimelinePanel } from './timeline-panel.tsx'
import { WaitingNotice } from './waiting-notice.tsx'
import { pageMessages } from './page-messages.ts'

export function TransactionPage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { xid = '' } = fields
  const query = useAnswer(tx, 'transaction', { xid })
  useTitle(query.data?.name ?? xid)
  const isNotFound = query.error instanceof ApiError && query.error.status === 404
  return (
    <>
      <BackLink to={linkTo('/transactions')}>{t('nav')}</BackLink>
      {isNotFound && query.data === undefined ? (
        <EmptyState title={t('transaction.gone', { xid })} hint={t('transaction.goneHint')} />
      ) : (
        <Loaded query={query}>{(transaction) => <Details transaction={transaction} />}</Loaded>
      )}
    </>
  )
}

function Details({ transaction }: { readonly transaction: TransactionDetail }): ReactNode {
  const { failingBranch, branches } = transaction
  const isStuck = failingBranch?.isStuck === true && !branches.some((one) => one.isRepairable)
  return (
    <>
      <Head transaction={transaction} />
      {isStuck ? (
        <StuckNotice branch={failingBranch} />
      ) : (
        <WaitingNotice transaction={transaction} />
      )}
      <RepairNotice transaction={transaction} />
      <div className="columns transaction-columns">
        <TimelinePanel transaction={transaction} />
        <div className="stack">
          <Branches transaction={transaction} />
          <Locks transaction={transaction} />
        </div>
      </div>
    </>
  )
}

function Head({ transaction }: { readonly transaction: TransactionDetail }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const { xid, name, key, application, state, status, beganAt, endedAt, timeoutMs } = transaction
  const phaseTwoNote = explainPhaseTwoEnd(transaction, t, format)
  const duration =
    endedAt === null ? format.countdown(now - beganAt) : format.duration(endedAt - beganAt)
  return (
    <div className="panel transaction-head">
      <div className="transaction-name">
        <h1>{name || t('transaction.unnamed')}</h1>
        {key === '' ? null : (
          <a
            className="business-key"
            href={linkTo('/find', { key })}
            title={t('transaction.keyTimeline', { key })}
          >
            {key}
          </a>
        )}
        <StatusLabel state={state} status={status} />
        {transaction.isArchived ? <Label tone="calm">{t('archive.label')}</Label> : null}
        <span className="xid">
          <code className="breakable">{xid}</code>
          <CopyButton what="xid" text={xid} />
        </span>
        {endedAt === null || transaction.failingBranch !== undefined ? null : (
          <span className="transaction-erase">
            <EraseButton
              api={tx}
              request={{ xid }}
              id={name || xid}
              effect={t('transaction.eraseEffect')}
            />
          </span>
        )}
      </div>
      <p className="outcome" role="status">
        {explainOutcome(transaction, now, t, format)}
        {phaseTwoNote === null ? null : <span className="quiet">{phaseTwoNote}</span>}
      </p>
      <Facts
        facts={[
          [
            t('common.application'),
            <ApplicationLink key="application" application={application} />,
          ],
          [t('transaction.began'), format.time(beganAt, now)],
          [t('transaction.ended'), endedAt === null ? null : format.time(endedAt, now)],
          [t('transaction.duration'), duration],
          [t('transaction.timeout'), format.duration(timeoutMs)],
          [
            t('transaction.traces'),
            <a key="traces" href={linkTo('/traces', { key: xid })}>
              {t('transaction.showTraces')}
            </a>,
          ],
        ]}
      />
    </div>
  )
}
