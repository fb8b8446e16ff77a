/** Applies one action to many workflows. A refusal of one does not stop the others. */
import { randomUUID } from 'node:crypto'
import type { ApiCall } from '@settee/boot/internal'
import { callOwner, defineService, describeIds, isOpen } from '@settee/durable/internal/admin'
import { listReports, parseJsonOption, type StoredAction } from '@settee/durable/internal/admin'
import { isDismissible, type Instances } from '@settee/durable/internal/server'
import { messageOf } from '@settee/kit/internal'
import { hasSignal, isTerminated, type Firing } from '@settee/scheduler/internal/module'
import type { BulkResult } from '../api.ts'
import { countOutcomes, describeBulk, isApplied } from '../bulk-outcomes.ts'
import { badOption } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import { cancelWorkflow, checkEvent, createAction, dismiss, endedError } from './actions.ts'
import {
  prepareRetry,
  refusalError,
  sendEvent,
  type Action,
  type ActionOutcome,
} from './actions.ts'
import { examineFamily } from './cancel.ts'
import { findDismissal } from './dismissals.ts'
import { hasRefused } from './failure.ts'
import { workflowKind } from './kind.ts'
import type { PendingChange } from './late-outcomes.ts'
import { listWorkflows, type Handlers } from './queries.ts'
import { requireConfirmation, terminate } from './terminate.ts'

type BulkRequest = Parameters<Handlers['bulk']>[0]
type Options = Omit<BulkRequest, 'ids'> & { readonly signalId: string }
type Item = BulkResult['items'][number]

interface Target extends Pick<Item, 'workflow' | 'id'> {
  /** The ended run that was selected. */
  readonly endedRun?: number | undefined
}

interface TargetRequest extends Pick<ApiCall, 'by' | 'why'> {
  readonly target: Target
  readonly options: Options
  /** Release 0.4.0 neither sets nor reads it, and exchanges only the outcome. */
  readonly wantsStored?: true
}

/** Concurrent searches in the archive use up each other's time limit. */
const batchSizes = { open: 25, ended: 4 }

export const applyService = defineService(
  'apply',
  async (instances, request: TargetRequest): Promise<Item['outcome'] | StoredAction> => {
    const { target, options, by, why } = request
    const { workflow, id } = target
    let stored: StoredAction | undefined
    const onStored = (one: StoredAction): void => void (stored = request.wantsStored && one)
    const fields = { workflow, id, by, signalId: options.signalId, waitMs: 0, onStored }
    const action = createAction(instances, fields)
    const found = await action.recordings.find(action)
    const omission = await findOmission(action, found, request)
    if (omission !== undefined) return omission
    const apply = await prepare({ ...action, found }, found, options, why)
    if (options.dryRun) return 'selected'
    const outcome = await apply()
    return stored ?? outcome
  },
)

async function findOmission(
  { instances, recordings }: Action,
  firing: Firing,
  { target: { endedRun }, options }: TargetRequest,
): Promise<Item['outcome'] | undefined> {
  const isRetry = options.action === 'retry'
  // A workflow that has failed and was then retried must not run again.
  if (endedRun !== undefined && firing.id !== endedRun) {
    if (isRetry && !options.step) return 'omitted.superseded'
    throw refusalError(messageCatalog.format('workflow.superseded'))
  }
  if (!isRetry || isOpen(firing)) return undefined
  if (!options.includeDismissed && (await findDismissal(instances, firing)) !== 'none')
    return 'omitted.dismissed'
  if (options.step) return undefined
  // The retry of its parent starts another child, so the work would be done twice.
  if (!options.includeChildren && firing.history!.parent !== undefined) return 'omitted.child'
  const { history } = await recordings.read(firing)
  const isRefusal = history.close?.how === 'failed' && hasRefused(history)
  return isRefusal && !options.includeRefused ? 'omitted.refusal' : undefined
}

/** Throws the refusals that are known without a change, so that a dry run has the true count. */
async function prepare(
  action: Action,
  firing: Firing,
  options: Options,
  why: string,
): Promise<() => Promise<ActionOutcome>> {
  const isRepeated = hasSignal(firing, action.signalId)
  switch (options.action) {
    case 'retry':
      return prepareRetry(action, options)
    case 'signal': {
      const { event = '', early } = options
      const request = { event, early, value: parseJsonOption(workflowKind, 'value', options.value) }
      if (!isRepeated) checkEvent(firing, request)
      return async () => (await sendEvent(action, request)).outcome
    }
    case 'dismiss':
      if (options.dryRun && !isDismissible(firing) && !(await hasReport(action, firing)))
        throw refusalError(messageCatalog.format('workflow.noUnusedEvents'))
      return () => dismiss(action)
    case 'terminate':
      // A repeated termination reaches the children that an interrupted one has left.
      if (!isOpen(firing) && !isTerminated(firing)) throw endedError(firing)
      return async () => (await terminate(action)).outcome
    case 'cancel':
      if (options.dryRun) await checkCancel(action, firing)
      return () => cancelWorkflow(action, why)
  }
}

async function hasReport(
  { instances, workflow: name }: Action,
  { key: id }: Firing,
): Promise<boolean> {
  return (await listReports(instances, { name, id, limit: 0 })).length > 0
}

async function checkCancel({ instances, signalId }: Action, firing: Firing): Promise<void> {
  if (!isOpen(firing)) throw endedError(firing)
  const { decision } = await examineFamily(instances, firing, signalId)
  if (decision !== undefined && 'refusal' in decision) throw refusalError(decision.refusal.message)
}

export async function applyToMany(
  instances: Instances,
  request: BulkRequest,
  { by, why, describe }: ApiCall,
): Promise<BulkResult> {
  checkOptions(request)
  const { ids: _ids, signalId = randomUUID(), ...fields } = request
  const options = { ...fields, signalId }
  const { targets, next } = await selectTargets(instances, request)
  const stored: StoredAction[] = []
  async function applyTo(target: Target): Promise<Item> {
    const { workflow, id, endedRun } = target
    const item = { workflow, id, ...(endedRun !== undefined && { run: endedRun }), why: '' }
    try {
      const call = { target, options, by, why, wantsStored: true } as const
      const result = await callOwner(instances, { name: workflow, id }, applyService, call)
      if (typeof result === 'string') return { ...item, outcome: result }
      stored.push(result)
      return { ...item, outcome: 'waiting' }
    } catch (error) {
      return { ...item, outcome: 'refused', why: messageOf(error) }
    }
  }
  const items: Item[] = []
  const batchSize = batchSizes[targets.some((one) => one.endedRun) ? 'ended' : 'open']
  for (let i = 0; i < targets.length; i += batchSize)
    items.push(...(await Promise.all(targets.slice(i, i + batchSize).map(applyTo))))
  const ids = items.filter(isApplied).map(({ id }) => id)
  const change = { action: request.action, ids, refused: countOutcomes(items).refused }
  const pending: PendingChange | undefined = stored.length > 0 ? { ...change, stored } : undefined
  describe({ message: describeBulk(change), after: describeIds(ids), pending })
  return { items, next }
}

/** Validates the options of the action before any workflow is changed. */
function checkOptions(request: BulkRequest): void {
  const { action: name, step, event = '', dryRun } = request
  if (step && name !== 'retry') throw badOption('--step applies only to retry')
  const hasInclusion = request.includeRefused || request.includeChildren || request.includeDismissed
  if (hasInclusion && name !== 'retry')
    throw badOption(
      '--include-refused, --include-children and --include-dismissed apply only to retry',
    )
  if ((event || request.value) && name !== 'signal')
    throw badOption('--event and --value apply only to signal; to filter by an event, use --awaits')
  if (name === 'terminate') requireConfirmation(request.withoutCleanUp || dryRun)
  if (name === 'signal' && event === '') throw badOption('name the event to send with --event')
  parseJsonOption(workflowKind, 'value', request.value)
}

async function selectTargets(
  instances: Instances,
  request: BulkRequest,
): Promise<{ readonly targets: readonly Target[]; readonly next: string | null }> {
  const { workflow, ids, only, awaits, app, text, since, until, before, limit } = request
  const { attributes, errorCode, group } = request
  const filter = { only, group, awaits, app, text, attributes, errorCode, since, until, before }
  if (ids !== undefined) {
    if (Object.values(filter).some(Boolean)) throw badOption('give either ids or a filter')
    const paths = new Set(workflow === '' ? ids : ids.map((id) => `${workflow}/${id}`))
    return { targets: Array.from(paths, readPath), next: null }
  }
  if (workflow === '') throw badOption('a filter needs the name of a workflow')
  // A list of ids that a script has left empty must not select every workflow.
  if (only === undefined)
    throw badOption('select the workflows with --ids, or with --only and further filters')
  const { items, next } = await listWorkflows(instances, { ...filter, workflow, limit })
  const targets = items.map((view) => ({
    workflow: view.workflow,
    id: view.id,
    endedRun: view.endedAt === null ? undefined : view.run,
  }))
  return { targets, next }
}

function readPath(path: string): Target {
  const slash = path.indexOf('/')
  if (slash < 1) throw badOption('without a workflow, each id must have the form NAME/ID')
  const [workflow = '', run] = path.slice(0, slash).split('#')
  return { workflow, id: path.slice(slash + 1), endedRun: run ? Number(run) : undefined }
}
