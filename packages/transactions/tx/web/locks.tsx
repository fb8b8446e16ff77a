/** The global locks that the transaction holds. */
import {
  Breakable,
  Panel,
  RecordTable,
  useMessages,
  type Column,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { withoutJdbc } from './explain.ts'
import type { Lock, TransactionDetail } from '../src/api.ts'
import { pageMessages } from './page-messages.ts'

export function Locks({ transaction }: { readonly transaction: TransactionDetail }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { branches, locks, state } = transaction
  const columns: readonly Column<Lock>[] = [
    {
      key: 'row',
      title: t('lock.table'),
      place: 'lead',
      render: ({ table }) => <code>{table}</code>,
    },
    {
      key: 'key',
      title: t('lock.key'),
      render: ({ key }) => <code className="breakable">{key}</code>,
    },
    {
      key: 'branch',
      title: t('lock.branch'),
      align: 'end',
      render: ({ branchId }) =>
        branches.find((branch) => branch.branchId === branchId)?.order ?? branchId,
    },
    {
      key: 'resource',
      title: t('lock.resource'),
      place: 'wide',
      render: ({ resourceId }) => (
        <code className="quiet">
          <Breakable text={withoutJdbc(resourceId)} />
        </code>
      ),
    },
  ]
  // Only the database knows which rows an XA branch has locked.
  if (locks.length === 0 && branches.some(({ type }) => type === 'XA')) return null
  const title = t('transaction.locks')
  const count = format.count(locks.length)
  return (
    <Panel title={title} aside={state === 'failed' ? t('transaction.locksHeld') : count}>
      {locks.length === 0 ? (
        <p className="quiet">{t('transaction.noLocks')}</p>
      ) : (
        <RecordTable
          label={title}
          columns={columns}
          rows={locks}
          rowKey={({ resourceId, table, key }) => `${resourceId} ${table} ${key}`}
        />
      )}
    </Panel>
  )
}
