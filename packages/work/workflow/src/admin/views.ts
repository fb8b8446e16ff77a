/** Builds the API view of a workflow from its summary: its status and what it waits for. */
import {
  hasEnded,
  isArchived,
  isOpen,
  isRunning,
  searchViewOf,
  type Row,
} from '@settee/durable/internal/admin'
import { problemOf, splitName, unreadable } from '@settee/durable/internal/server'
import { isOver } from '@settee/scheduler/internal/module'
import type { WorkflowView } from '../api.ts'
import type { OpenOperation, Summary } from '../core/summary.ts'
import { messageCatalog } from '../message-catalog.ts'
import { workflowKind } from './kind.ts'
import { explainOutcome, outcomeOf, readSummary } from './outcome.ts'

type Wait = WorkflowView['waits'][number]

export function viewOf(row: Row): WorkflowView {
  const { name: workflow, version } = splitName(row.job)
  const { firing } = row
  const summary = readSummary(row.summary)
  const view = {
    workflow,
    version,
    id: row.key,
    run: row.id,
    startedAt: row.scheduledAt,
    endedAt: null,
    ...(isArchived(row) && { isArchived: true }),
    ...searchViewOf(workflowKind, row),
    stepCount: summary?.stepCount ?? 0,
    waits: [],
    awaitedEvents: [],
  }
  if (firing && hasEnded(firing))
    return { ...view, ...explainOutcome(firing), endedAt: firing.endedAt }
  if (firing && firing.stop !== '') return { ...view, status: 'terminated', why: '' }
  const problem = firing && problemOf(firing)
  if (firing && isOver(firing)) {
    const values = { status: outcomeOf(firing).status, error: problem!.message }
    const why = messageCatalog.format('workflow.endedWithProblem', values)
    return { ...view, status: 'troubled', why }
  }
  const open = row.phase === 'dead' ? [] : (summary?.open ?? [])
  return {
    ...view,
    status: statusOf(row, summary),
    why: problem?.message ?? describeUnreadable(row, summary),
    waits: open.map((operation) => waitOf(operation, problem?.key, row.phase === 'deferred')),
    awaitedEvents: summary?.awaitedEvents ?? [],
  }
}

export function awaitsEvent({ firing, summary }: Row, event: string): boolean {
  if (firing !== undefined && (!isOpen(firing) || firing.stop !== '')) return false
  return readSummary(summary)?.awaitedEvents.includes(event) ?? false
}

function describeUnreadable({ id, key }: Row, summary?: Summary): string {
  if (key === '') return messageCatalog.format('workflow.lostRow', { firing: String(id) })
  return summary === undefined ? unreadable : ''
}

function statusOf(
  { phase, problemJson, key, firing }: Row,
  summary?: Summary,
): WorkflowView['status'] {
  if (phase === 'dead') return phase
  if (problemJson !== '') return 'troubled'
  if (summary === undefined || key === '') return 'unreadable'
  if (phase !== 'deferred' && !(firing && isRunning(firing))) return 'queued'
  if (summary.isCompensating || summary.isCancelled) return 'compensating'
  return phase === 'deferred' ? 'resting' : 'running'
}

function waitOf(
  operation: OpenOperation,
  blockedKey: string | undefined,
  isSuspended: boolean,
): Wait {
  const { key: step, kind, since, until = null, events = [], target } = operation
  const wait = { step, event: '', since, until }
  if (kind === 'wait') return { ...wait, kind: 'event', event: events.join(', ') }
  if (kind === 'scope') return { ...wait, kind: 'call', until: null }
  if (kind === 'sleep' || kind === 'condition') return { ...wait, kind }
  if (kind === 'child') return { ...wait, kind, event: target?.id ?? '' }
  if (operation.limit !== undefined) return { ...wait, kind: 'limit', event: operation.limit }
  if (until !== null) return { ...wait, kind: 'retry' }
  return { ...wait, kind: step === blockedKey ? 'person' : isSuspended ? 'retry' : 'call' }
}
