/**
 * The repair form for a stopped rollback. It shows the dirty rows before the branch, after it and
 * now, and the SQL that each choice would run.
 */
import { WarningFilled } from '@ant-design/icons'
import { capitalize } from '@settee/console/internal/messages'
import { CopyButton, ReasonDialog, useMessages, useServerNow } from '@settee/console/internal/web'
import { Radio } from 'antd'
import { useId, useState, type ReactNode } from 'react'
import { isLost, listRepairChoices } from '../src/admin/repair-choices.ts'
import { findReportTime } from '../src/admin/report-time.ts'
import type { Branch, DirtyRow, RepairChoice, TransactionDetail } from '../src/api.ts'
import { txMessageCatalog } from '../src/message-catalog.ts'
import { tx } from './api.ts'
import { images } from './dirty-cells.ts'
import { nameActor, translateReason } from './explain.ts'
import { RowImages } from './row-images.tsx'
import { pageMessages } from './page-messages.ts'
import { RetryButton } from './stuck-notice.tsx'

export function RepairNotice(props: { readonly transaction: TransactionDetail }): ReactNode {
  const { transaction } = props
  const branch = transaction.branches.find(({ isRepairable }) => isRepairable)
  if (branch === undefined) return null
  return branch.type === 'XA' ? (
    <XaRepair key={branch.branchId} xid={transaction.xid} branch={branch} />
  ) : (
    <Repair key={branch.branchId} transaction={transaction} branch={branch} />
  )
}

/** XA stores no row images, so there is nothing to choose. */
function XaRepair({ xid, branch }: { readonly xid: string; readonly branch: Branch }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { branchId, order, clientId, lastError } = branch
  const target = nameActor(clientId, t)
  const title = t('xa.title', { order, target })
  return (
    <section className="repair" aria-label={title}>
      <WarningFilled aria-hidden="true" />
      <div className="repair-body">
        <h2>{title}</h2>
        <p className="error-text">{translateReason(lastError ?? '', t, target)}</p>
        <p>{t('xa.hint')}</p>
        <div>
          <ReasonDialog
            api={tx}
            method="repairBranch"
            request={{ xid, branchId, choice: 'now' }}
            action={t('xa.continue')}
            title={t('xa.confirm')}
            isPrimary
          >
            <p>{t('xa.effect')}</p>
          </ReasonDialog>
        </div>
      </div>
    </section>
  )
}

function Repair(props: {
  readonly transaction: TransactionDetail
  readonly branch: Branch
}): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { transaction, branch } = props
  const { xid, timeline } = transaction
  const readAt = findReportTime(timeline, branch.branchId)
  const now = useServerNow()
  const id = useId()
  const { dirty, order, clientId, lastError, statement } = branch
  const rows = dirty?.rows ?? []
  const omittedCount = dirty?.omittedRows ?? 0
  const target = clientId.split(':', 1)[0] ?? clientId
  return (
    <section className="repair" aria-labelledby={id}>
      <WarningFilled aria-hidden="true" />
      <div className="repair-body">
        <h2 id={id}>
          {rows.length === 0
            ? t('repair.titleUnknown', { order, target })
            : t('repair.title', { order, target, count: rows.length + omittedCount })}
        </h2>
        <p>{rows.length === 0 ? t('repair.hintUnknown') : t('repair.hint')}</p>
        {statement === '' ? null : (
          <p className="quiet">
            {t('repair.statement')} <code className="breakable">{statement}</code>
          </p>
        )}
        {isExplained(branch) ? null : (
          <p className="error-text" role="alert">
            {capitalize(translateReason(dirty?.message ?? lastError ?? '', t, target))}
          </p>
        )}
        {rows.map((row, index) => (
          <RowImages key={index} row={row} images={images} />
        ))}
        {omittedCount === 0 ? null : (
          <p className="quiet">{t('repair.omitted', { count: omittedCount })}</p>
        )}
        {rows.some(isLost) && <p>{t('repair.lost')}</p>}
        <p>
          {rows.length === 0 || readAt === undefined
            ? null
            : `${t(dirty?.digest ? 'repair.checkedAt' : 'repair.readAt', { time: format.time(readAt, now) })} `}
          {t('repair.retryHint')}
        </p>
        <div>
          <RetryButton xid={xid} hint={t('repair.retryHint')} />
        </div>
        {/* A choice holds only for the values that it was made on. */}
        <RepairForm
          key={`${branch.attemptCount} ${dirty?.digest}`}
          xid={xid}
          branch={branch}
          rows={rows}
        />
      </div>
    </section>
  )
}

/** Whether the heading says all that the application has reported, as at the first stop. */
function isExplained({ dirty }: Branch): boolean {
  if (dirty === null || dirty.rows.length === 0) return false
  const reasons = [txMessageCatalog.format('at.rowsChanged'), 'outside of the global transaction']
  return reasons.some((reason) => dirty.message.includes(reason))
}

function RepairForm(props: {
  readonly xid: string
  readonly branch: Branch
  readonly rows: readonly DirtyRow[]
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { xid, branch, rows } = props
  const [choice, setChoice] = useState<RepairChoice>()
  return (
    <div className="repair-form">
      <Radio.Group
        aria-label={t('repair.choose')}
        value={choice}
        onChange={(event) => setChoice(event.target.value as RepairChoice)}
      >
        {listRepairChoices(branch).map((value) => (
          <Radio key={value} value={value}>
            <strong>{t(`repair.${value}`)}</strong>{' '}
            <span className="quiet">{t(`repair.${value}Hint`)}</span>
            <ChoiceSql rows={rows} choice={value} />
          </Radio>
        ))}
      </Radio.Group>
      <ReasonDialog
        api={tx}
        method="repairBranch"
        request={{ xid, branchId: branch.branchId, choice }}
        action={t('repair.apply')}
        title={t('repair.confirm')}
        isPrimary
        isDisabled={choice === undefined}
      >
        {choice === undefined ? null : <p>{t(`repair.${choice}Hint`)}</p>}
      </ReasonDialog>
    </div>
  )
}

function ChoiceSql(props: {
  readonly rows: readonly DirtyRow[]
  readonly choice: RepairChoice
}): ReactNode {
  const sql = props.rows.map((row) => row.sql[props.choice]).filter((value) => value !== '')
  if (sql.length === 0) return null
  return (
    <span className="repair-sql">
      <code>{sql.join('\n')}</code>
      <CopyButton what="SQL" text={sql.join('\n')} />
    </span>
  )
}
