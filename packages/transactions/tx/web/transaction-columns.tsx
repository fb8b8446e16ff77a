/** The columns of the transaction list. On a narrow screen each row becomes a card. */
import {
  CopyButton,
  linkTo,
  useMessages,
  UserText,
  useServerNow,
  type Column,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { TransactionSummary } from '../src/api.ts'
import { shortXid, translateReason } from './explain.ts'
import { StatusLabel } from './status.tsx'
import { pageMessages } from './page-messages.ts'

export function useTransactionColumns(): readonly Column<TransactionSummary>[] {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  return [
    {
      key: 'transaction',
      title: t('list.transaction'),
      place: 'lead',
      render: ({ xid, name, key, application }) => (
        <>
          <a className="row-link" href={linkTo('/transactions/:xid', { xid })}>
            <UserText text={name || t('transaction.unnamed')} />
          </a>{' '}
          {key === '' ? null : (
            <span className="business-key">
              <UserText text={key} lines={1} />
            </span>
          )}{' '}
          <span className="quiet">
            <UserText text={application} lines={1} />
          </span>
        </>
      ),
    },
    {
      key: 'state',
      title: t('list.state'),
      place: 'mark',
      render: (transaction) => <StatusLabel {...transaction} />,
    },
    {
      key: 'why',
      title: t('list.why'),
      place: 'fill',
      render: (transaction) => <ReasonCell transaction={transaction} now={now} />,
    },
    {
      key: 'xid',
      title: 'xid',
      isObvious: true,
      render: ({ xid }) => (
        <span className="xid" title={xid}>
          <code>{shortXid(xid)}</code>
          <CopyButton what="xid" text={xid} />
        </span>
      ),
    },
    {
      key: 'began',
      title: t('list.began'),
      isObvious: true,
      align: 'end',
      render: ({ beganAt }) => format.time(beganAt, now),
    },
    {
      key: 'duration',
      title: t('list.duration'),
      align: 'end',
      render: ({ beganAt, endedAt }) =>
        endedAt === null ? format.countdown(now - beganAt) : format.duration(endedAt - beganAt),
    },
  ]
}

/**
 * Shows the first that applies: the locks of a failed transaction, the current wait, or the reason
 * for the rollback.
 */
function ReasonCell(props: {
  readonly transaction: TransactionSummary
  readonly now: number
}): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { state, waitingTarget, waitingSince, lockCount, reason } = props.transaction
  if (state === 'failed' && lockCount > 0) {
    return <span data-tone="bad">{t('list.held', { count: lockCount })}</span>
  }
  if (waitingTarget !== null && waitingSince !== null) {
    const time = format.time(waitingSince, props.now)
    return <span data-tone="waiting">{t('list.waits', { target: waitingTarget, time })}</span>
  }
  const translated = translateReason(reason, t)
  return translated === '' ? null : <span title={translated}>{translated}</span>
}
