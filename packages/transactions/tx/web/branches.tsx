/** The branches in the order in which they registered. */
import {
  Breakable,
  Panel,
  RecordTable,
  useServerNow,
  useMessages,
  type Column,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { Branch, TransactionDetail } from '../src/api.ts'
import { nameActor, nameBranchKind, translateReason, withoutJdbc } from './explain.ts'
import { BranchStatusLabel } from './status.tsx'
import { pageMessages } from './page-messages.ts'

export function Branches({ transaction }: { readonly transaction: TransactionDetail }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { branches, status } = transaction
  // Hide empty columns: most branches need no second attempt.
  const columns = useBranchColumns().filter(({ render }) =>
    branches.some((branch) => render(branch) !== null),
  )
  const title = t('transaction.branches')
  const isRollingBack = status.includes('Rollback') && branches.length > 1
  return (
    <Panel title={title} aside={isRollingBack ? t('transaction.rollbackOrder') : undefined}>
      {branches.length === 0 ? (
        <p className="quiet">{t('transaction.noBranches')}</p>
      ) : (
        <RecordTable
          label={title}
          columns={columns}
          rows={branches}
          rowKey={({ branchId }) => branchId}
        />
      )}
    </Panel>
  )
}

function useBranchColumns(): readonly Column<Branch>[] {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  return [
    {
      key: 'resource',
      title: t('branch.resource'),
      place: 'lead',
      render: (branch) => <Resource branch={branch} />,
    },
    {
      key: 'status',
      title: t('branch.status'),
      isObvious: true,
      render: (branch) => <BranchStatusLabel branch={branch} />,
    },
    {
      key: 'attempts',
      title: t('branch.attempts'),
      align: 'end',
      render: ({ attemptCount }) => (attemptCount === 0 ? null : format.count(attemptCount)),
    },
    {
      key: 'next',
      title: t('branch.nextAttempt'),
      align: 'end',
      render: ({ nextAttemptAt }) => {
        if (nextAttemptAt === null) return null
        const remainingMs = nextAttemptAt - now
        if (remainingMs <= 0) return t('waiting.trying')
        return t('branch.inDuration', { duration: format.countdown(remainingMs) })
      },
    },
  ]
}

function Resource({ branch }: { readonly branch: Branch }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { order, resourceId, clientId, status, lastError, statement } = branch
  const isSettled =
    branch.outcome === 'settled by hand' || /^PhaseTwo_(Committed|Rollbacked)$/.test(status)
  return (
    <span className="branch">
      <span className="branch-order" aria-hidden="true">
        {order}
      </span>
      <span className="stacked">
        <span>
          <strong>{clientId.split(':', 1)[0]}</strong>{' '}
          <span className="quiet">
            {nameBranchKind(branch, t)} · {clientId.slice(clientId.indexOf(':') + 1)}
          </span>
        </span>
        <code className="quiet">
          <Breakable text={withoutJdbc(resourceId)} />
        </code>
        {statement === '' ? null : <code className="breakable">{statement}</code>}
        {lastError === null || lastError === status || isSettled ? null : (
          <span className="error-text">
            {translateReason(lastError, t, nameActor(clientId, t))}
          </span>
        )}
      </span>
    </span>
  )
}
