/** Shows a stuck branch with its error, and the operator's two actions: retry and resolve. */
import { WarningFilled } from '@ant-design/icons'
import { CopyButton, ReasonDialog, useServerNow, useMessages } from '@settee/console/internal/web'
import { useId, type ReactNode } from 'react'
import type { FailingBranch } from '../src/api.ts'
import { manualStepOf } from '../src/admin/manual-steps.ts'
import { tx } from './api.ts'
import { translateReason, withoutJdbc } from './explain.ts'
import { pageMessages } from './page-messages.ts'

export function StuckNotice({ branch }: { readonly branch: FailingBranch }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const id = useId()
  const now = useServerNow()
  const { direction, application, resourceId, branchId, since, attemptCount, lastError } = branch
  const facts = [
    t('stuck.since', { branchId, time: format.time(since, now) }),
    t('waiting.attempts', { count: attemptCount }),
  ]
  return (
    <section className="repair" aria-labelledby={id}>
      <WarningFilled aria-hidden="true" />
      <div className="repair-body">
        <h2 id={id} className="breakable">
          {t(`stuck.${direction}`, { application, resourceId: withoutJdbc(resourceId) })}
        </h2>
        <p className="digits">{facts.join(' · ')}</p>
        <p className="error-text">{translateReason(lastError, t, application)}</p>
        <p>{t('stuck.hint')}</p>
        <BranchData branch={branch} />
        <BranchActions branch={branch} />
      </div>
    </section>
  )
}

function BranchData({ branch: { type, data } }: { readonly branch: FailingBranch }): ReactNode {
  return data === '' ? null : (
    <p className="repair-sql stuck-data">
      <code className="quiet">{data}</code>
      <CopyButton what={type === 'XA' ? 'SQL' : 'JSON'} text={data} />
    </p>
  )
}

export function RetryButton(props: { readonly xid: string; readonly hint: string }): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <ReasonDialog
      api={tx}
      method="retry"
      request={{ xid: props.xid }}
      action={t('stuck.retry')}
      title={t('stuck.retryTitle')}
    >
      <p>{props.hint}</p>
    </ReasonDialog>
  )
}

export function BranchActions({ branch }: { readonly branch: FailingBranch }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { xid, branchId, direction } = branch
  return (
    <div className="stuck-actions">
      <RetryButton xid={xid} hint={t('stuck.retryHint')} />
      {/* The key closes an open dialog if this branch ends, so that the dialog cannot resolve the next branch. */}
      <ReasonDialog
        key={branchId}
        api={tx}
        method="resolve"
        request={{ xid, branchId }}
        action={t('stuck.resolve')}
        title={t('stuck.resolveTitle')}
      >
        <p>{t(`stuck.${direction}Effect`)}</p>
        <p>
          <strong>{t(`manual.${manualStepOf(branch)}`)}</strong>
        </p>
        {branch.type === 'XA' && <BranchData branch={branch} />}
      </ReasonDialog>
    </div>
  )
}
