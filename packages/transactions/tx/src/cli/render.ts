/** The output of the `settee tx` commands that list or show transactions. */
import type { Shown } from '@settee/boot/internal/api'
import {
  formatAge,
  formatInstant,
  formatLabel,
  formatPairs,
  paragraphs,
} from '@settee/boot/internal/cli'
import { formatArchiveStatus, renderFields, renderTable, section } from '@settee/boot/internal/cli'
import type { ResponseOf } from '@settee/kit/internal'
import type { txApi } from '../api.ts'
import { stateLabels, statusLabels, xaOutcomeLabels } from '../labels.ts'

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
        // The commands accept the id in place of the xid, which is twice as wide.
        id: ({ xid }) => xid.slice(xid.lastIndexOf(':') + 1),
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
  const { endedAt, waitingFor, failingBranch } = transaction
  return paragraphs(
    renderFields({
      xid: transaction.xid,
      name: transaction.name,
      key: transaction.key,
      application: transaction.application,
      state: describeState(transaction),
      reason: withStatusLabels(transaction.reason),
      progress: waitingFor,
      started: formatInstant(transaction.beganAt),
      ended: endedAt !== null && formatInstant(endedAt),
      timeout: formatAge(transaction.timeoutMs),
    }),
    section('Branches', renderBranches(transaction.branches)),
    failingBranch !== undefined &&
      section(
        `Branch ${failingBranch.branchId} fails to ${failingBranch.direction === 'commit' ? 'commit' : 'roll back'}`,
        renderFields({
          since: formatInstant(failingBranch.since),
          attempts: failingBranch.attemptCount,
          error: withStatusLabels(failingBranch.lastError),
          'after tx resolve': failingBranch.manualStep,
          data: failingBranch.data,
        }),
      ),
    ...transaction.branches.map(renderChangedRows),
    section('Locks', renderLocks(transaction.locks)),
    section('Timeline', renderTimeline(transaction.timeline)),
  )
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
    note: ({ statement, lastError, nextAttemptAt }) =>
      [
        statement,
        lastError && withStatusLabels(lastError),
        nextAttemptAt && `next attempt at ${formatInstant(nextAttemptAt)}`,
      ]
        .filter(Boolean)
        .join('; '),
  })
}

/** The rows that have stopped a rollback. They are not cut, because an operator decides by them. */
function renderChangedRows({ branchId, dirty }: Transaction['branches'][number]): string {
  if (dirty === null) return ''
  return section(
    dirty.rows.length === 0
      ? `Why branch ${branchId} cannot be undone`
      : `Rows of branch ${branchId} that were changed outside the transaction`,
    renderFields({
      error: dirty.message,
      ...Object.fromEntries(dirty.rows.map((row, index) => [`row ${index + 1}`, formatPairs(row)])),
      'more rows': dirty.omittedRows > 0 && dirty.omittedRows,
    }),
  )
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

export function renderStuck(branches: Response<'stuck'>): string {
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
    empty: 'No stuck branches.',
    footnote: ({ branchId, attemptCount, lastError }) =>
      `${branchId}, attempt ${attemptCount}: ${lastError}`,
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
