/** Translated labels for states and statuses. */
import { Label, useServerNow, useMessages, type Tone } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { Branch, TransactionState } from '../src/api.ts'
import { pageMessages } from './page-messages.ts'

export const toneOfState: Readonly<Record<TransactionState, Tone>> = {
  active: 'active',
  retrying: 'waiting',
  committed: 'good',
  // A rollback is a normal outcome, so it gets no warning colour.
  rolledBack: 'calm',
  failed: 'bad',
}

/** The status of a global transaction. */
export function StatusLabel(props: {
  readonly state: TransactionState
  readonly status: string
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { state, status } = props
  return <Label tone={toneOfState[state]}>{t.orElse(status, `status.${status}`)}</Label>
}

export function BranchStatusLabel({ branch }: { readonly branch: Branch }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const { status, outcome, lockedSince = now } = branch
  const isUnconfirmed = outcome === 'presumed ended' || outcome === 'settled by hand'
  return (
    <Label tone={isUnconfirmed ? 'calm' : toneOfBranch(status)}>
      {outcome === undefined
        ? t.orElse(status, `branchStatus.${status}`)
        : t(`xa.${outcome}`, { time: format.time(lockedSince, now) })}
    </Label>
  )
}

function toneOfBranch(status: string): Tone {
  if (status === 'PhaseTwo_Committed') return 'good'
  if (status === 'PhaseTwo_Rollbacked' || status === 'PhaseOne_RDONLY') return 'calm'
  if (status === 'STOP_RETRY') return 'calm'
  if (status.endsWith('Unretryable')) return 'bad'
  if (status.endsWith('Retryable') || status === 'PhaseOne_Timeout') return 'waiting'
  return status === 'PhaseOne_Failed' ? 'calm' : 'active'
}
