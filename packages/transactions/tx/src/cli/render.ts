/** The output of the `settee tx` commands that list or show transactions. */
import type { Shown } from '@settee/boot/internal/api'
import { formatAge, formatInstant, formatLabel, paragraphs } from '@settee/boot/internal/cli'
import { formatArchiveStatus, renderFields, renderTable, section } from '@settee/boot/internal/cli'
import type { Fields } from '@settee/boot/internal/cli'
import type { ResponseOf } from '@settee/kit/internal'
import type { txApi } from '../api.ts'
import { stateLabels, statusLabels, xaOutcomeLabels } from '../labels.ts'
import { renderDirtyRows, renderRepairSteps } from './render-repair.ts'
import { shortenXid } from './requests.ts'

type Methods = typeof txApi.methods
type Response<Name extends keyof Methods> = Shown<ResponseOf<Methods[Name]>>
type Transaction = Response<'transaction'>

export function renderOverview({ counts, waits, series }: Response<'overview'>): string {
  const last = series.at(-1)
  const perSecond = (rate: number | undefined): string =>
    rate === undefined ? '' : ` (${Number(rate.toFixed(1))} per second)`
  return paragraphs(
    renderFields({
      running: counts.activeCount,
      waiting: counts.retryingCount,
      'needs an operator': counts.failedCount,
      committed: counts.committedTotal + perSecond(last?.committedPerSecond),
      'rolled back': counts.rolledBackTotal + perSecond(last?.rolledBackPerSecond),
      locks: counts.lockCount,
      'lock waiters': counts.lockWaiterCount,
    }),
    renderTable(waits, {
      columns: {
        'waiting for': (one) => one.target,
        transactions: (one) => one.transactionCount,
        since: (one) => formatInstant(one.since),
      },
      uncut: [],
    }),
  )
}

export function renderTransactions({ items, next, archive }: Response<'transactions'>): string {
  return paragraphs(
    renderTable(items, {
      columns: {
        id: ({ xid }) => shortenXid(xid),
        name: (one) => one.name,
        key: (one) => one.key,
        state: (one) => formatLabel(stateLabels, 'state', one.state),
        started: (one) => formatInstant(one.beganAt),
      },
      uncut: ['id', 'state'],
      optional: ['started'],
      empty: 'No transactions.',
      footnote: ({ xid, waitingFor }) => waitingFor && `${xid}: ${waitingFor}`,
    }),
    next !== null && `For older transactions, add --before ${next}`,
    formatArchiveStatus(archive).join('\n'),
  )
}

export function renderTransaction(transaction: Transaction): string {
  const { endedAt, waitingFor, failingBranch, branches } = transaction
  const branchToRepair = branches.find((one) => one.type === 'AT' && one.isRepairable)
  return paragraphs(
    renderFields({
      xid: transaction.xid,
      name: transaction.name,
      key: transaction.key,
      application: transaction.application,
      state: describeState(transaction),
      reason: withStatusLabels(transaction.reason),
      progress: waitingFor && withStatusLabels(waitingFor),
      started: formatInstant(transaction.beganAt),
      ended: endedAt !== null && formatInstant(endedAt),
      timeout: formatAge(transaction.timeoutMs),
    }),
    section('Branches', renderBranches(branches)),
    failingBranch !== undefined &&
      section(
        `Branch ${failingBranch.branchId} fails to ${failingBranch.direction === 'commit' ? 'commit' : 'roll back'}`,
        renderFields({
          since: formatInstant(failingBranch.since),
          attempts: failingBranch.attemptCount,
          error: withStatusLabels(failingBranch.lastError),
          // Resolving would restore no rows.
          'after tx resolve': !hasBlockedUndo(failingBranch) && failingBranch.manualStep,
          data: failingBranch.data,
        }),
      ),
    ...branches.filter((one) => !hasSucceeded(one)).map((one) => renderDirtyRows(transaction, one)),
    branchToRepair !== undefined && renderRepairSteps(transaction.xid, branchToRepair),
    section('Locks', renderLocks(transaction.locks)),
    section('Timeline', renderTimeline(transaction.timeline)),
  )
}

/** Whether the last attempt to roll back an AT branch has found that it needs an operator. */
function hasBlockedUndo({ type, lastError }: Response<'stuck'>[number]): boolean {
  return type === 'AT' && lastError === 'PhaseTwo_RollbackFailed_Unretryable'
}

/** The API still returns the error and the rows of such a branch's last failed attempt. */
function hasSucceeded({ status }: Transaction['branches'][number]): boolean {
  return status === 'PhaseTwo_Committed' || status === 'PhaseTwo_Rollbacked'
}

/** The state, and the status if it adds information, as in `waiting (retrying commit)`. */
function describeState({ state, status }: Transaction): string {
  const stateLabel = formatLabel(stateLabels, 'state', state)
  const statusLabel = formatLabel(statusLabels, 'status', status)
  return statusLabel.includes(stateLabel) ? statusLabel : `${stateLabel} (${statusLabel})`
}

/** A reason may contain Seata's name of a status, such as `PhaseOne_Failed`. */
function withStatusLabels(text: string): string {
  return text.replaceAll(/\bPhase(One|Two)_\w+/g, (name) =>
    formatLabel(statusLabels, 'branchStatus', name),
  )
}

/** Messages, jobs, sagas and workflows join a transaction as TCC branches, which users never write. */
function describeBranchType({ type, resourceId }: Transaction['branches'][number]): string {
  if (type !== 'TCC') return type
  if (resourceId.startsWith('mq:')) return 'message'
  return resourceId.startsWith('job:') ? 'job' : type
}

function describeBranchStatus({ outcome, status }: Transaction['branches'][number]): string {
  return outcome === undefined
    ? formatLabel(statusLabels, 'branchStatus', status)
    : formatLabel(xaOutcomeLabels, 'xa', outcome)
}

function renderBranches(branches: Transaction['branches']): string {
  return renderTable(branches, {
    columns: {
      branch: (one) => one.branchId,
      type: describeBranchType,
      resource: (one) => one.resourceId,
      status: describeBranchStatus,
      attempts: (one) => one.attemptCount,
    },
    uncut: ['branch', 'status'],
    cutAtStart: ['resource'],
    note: (one) =>
      [
        one.statement,
        !hasSucceeded(one) && one.lastError && withStatusLabels(one.lastError),
        one.nextAttemptAt && `next attempt at ${formatInstant(one.nextAttemptAt)}`,
      ]
        .filter(Boolean)
        .join('; '),
  })
}

function renderLocks(locks: Transaction['locks']): string {
  return renderTable(locks, {
    columns: {
      table: (one) => one.table,
      key: (one) => one.key,
      resource: (one) => one.resourceId,
      branch: (one) => one.branchId,
      since: (one) => formatInstant(one.since),
    },
    uncut: ['branch'],
    cutAtStart: ['resource'],
    optional: ['since'],
  })
}

function renderTimeline(timeline: Transaction['timeline']): string {
  return renderTable(timeline, {
    columns: {
      time: (one) => formatInstant(one.at),
      event: (one) => one.kind.replaceAll(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`),
      branch: (one) => one.branchId,
      by: (one) => one.actor,
    },
    uncut: ['time', 'event', 'branch'],
    note: ({ status, reason }) =>
      [
        status && `status: ${formatLabel(statusLabels, 'status', status)}`,
        reason && withStatusLabels(reason),
      ]
        .filter(Boolean)
        .join('; '),
  })
}

export function renderStuck(branches: Response<'stuck'>, { limit = 200 }: Fields = {}): string {
  const last = branches.length === Number(limit) && branches.at(-1)!
  return paragraphs(
    renderStuckTable(branches),
    last && `For the next page, add --after ${last.since}/${last.branchId}`,
  )
}

function renderStuckTable(branches: Response<'stuck'>): string {
  return renderTable(branches, {
    columns: {
      xid: (one) => one.xid,
      branch: (one) => one.branchId,
      phase: (one) => one.direction,
      resource: (one) => one.resourceId,
      since: (one) => formatInstant(one.since),
    },
    uncut: ['xid', 'branch'],
    optional: ['since'],
    cutAtStart: ['resource'],
    empty: 'No stuck branches.',
    footnote: (one) => {
      const cause = hasBlockedUndo(one)
        ? `the rollback has stopped, usually because rows were changed outside the transaction; see settee tx show ${shortenXid(one.xid)}`
        : withStatusLabels(one.lastError)
      return `${one.branchId} (${one.resourceId}), attempt ${one.attemptCount}: ${cause}`
    },
  })
}

export function renderOrphans(orphans: Response<'orphans'>): string {
  return renderTable(orphans, {
    columns: {
      xid: (one) => one.xid,
      branch: (one) => one.branchId,
      type: (one) => one.type,
      application: (one) => one.application,
      since: (one) => formatInstant(one.since),
    },
    uncut: ['xid', 'branch'],
    optional: ['since'],
    empty: 'No orphans.',
    // `settle-orphan` needs the resource, which is too long for a column.
    footnote: ({ branchId, resourceId, rows, omittedRows }) =>
      [
        `${branchId}: resource ${resourceId}`,
        ...new Set(rows.map(({ sqlType, tableName }) => `${sqlType} ${tableName}`)),
        ...(rows.length > 0
          ? [`--json shows ${rows.length} of ${rows.length + omittedRows} rows`]
          : []),
      ].join('; '),
  })
}
