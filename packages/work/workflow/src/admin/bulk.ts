/** Applies one action to many workflows. A refusal of one does not stop the others. */
import { randomUUID } from 'node:crypto'
import type { ApiCall } from '@settee/boot/internal'
import { callOwner, defineService, isOpen, parseJsonOption } from '@settee/durable/internal/admin'
import type { Instances } from '@settee/durable/internal/server'
import { messageOf, several } from '@settee/kit/internal'
import type { BulkResult } from '../api.ts'
import { countOutcomes, isApplied } from '../bulk-outcomes.ts'
import { badOption } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import { cancelWorkflow, createAction, dismiss, refusalError, retry, sendEvent } from './actions.ts'
import type { Action, ActionOutcome } from './actions.ts'
import { hasRefused } from './failure.ts'
import { workflowKind } from './kind.ts'
import { listWorkflows, type Handlers } from './queries.ts'
import { requireConfirmation, terminate } from './terminate.ts'

type BulkRequest = Parameters<Handlers['bulk']>[0]
type Item = BulkResult['items'][number]

interface Target extends Pick<Item, 'workflow' | 'id'> {
  /** The ended run that was selected. */
  readonly endedRun?: number | undefined
  readonly isArchived?: boolean | undefined
}

interface TargetRequest extends Pick<ApiCall, 'by' | 'why'> {
  readonly target: Target
  readonly options: Omit<BulkRequest, 'ids'> & { readonly signalId: string }
}

/** Concurrent searches in the archive use up each other's time limit. */
const batchSizes = { live: 25, archived: 4 }
const maxDescribedIds = 50

export const applyService = defineService(
  'apply',
  async (instances, { target, options, by, why }: TargetRequest): Promise<Item['outcome']> => {
    const { workflow, id, endedRun } = target
    const { signalId, dryRun } = options
    const action = createAction(instances, { workflow, id, by, signalId, waitMs: 0 })
    const isPlainRetry = options.action === 'retry' && !options.step
    const firing =
      isPlainRetry || endedRun !== undefined ? await action.recordings.find(action) : undefined
    // A workflow that has failed and was then retried must not run again.
    if (endedRun !== undefined && firing!.id !== endedRun) {
      if (isPlainRetry) return 'omitted.superseded'
      throw refusalError(messageCatalog.format('workflow.superseded'))
    }
    if (isPlainRetry && !isOpen(firing!)) {
      // The retry of its parent starts another child, so the work would be done twice.
      if (!options.includeChildren && firing!.history!.parent !== undefined) return 'omitted.child'
      const { history } = await action.recordings.read(firing!)
      if (!options.includeRefused && history.close?.how === 'failed' && hasRefused(history))
        return 'omitted.refusal'
    }
    return dryRun ? 'selected' : prepareAction(options, why)({ ...action, found: firing })
  },
)

export async function applyToMany(
  instances: Instances,
  request: BulkRequest,
  { by, why, describe }: ApiCall,
): Promise<BulkResult> {
  prepareAction(request, why)
  const { ids: _ids, signalId = randomUUID(), ...fields } = request
  const options = { ...fields, signalId }
  const { targets, next } = await selectTargets(instances, request)
  async function applyTo(target: Target): Promise<Item> {
    const { workflow, id } = target
    try {
      const call = { target, options, by, why }
      const outcome = await callOwner(instances, { name: workflow, id }, applyService, call)
      return { workflow, id, outcome, why: '' }
    } catch (error) {
      return { workflow, id, outcome: 'refused', why: messageOf(error) }
    }
  }
  const items: Item[] = []
  const batchSize = targets.some((one) => one.isArchived) ? batchSizes.archived : batchSizes.live
  for (let i = 0; i < targets.length; i += batchSize)
    items.push(...(await Promise.all(targets.slice(i, i + batchSize).map(applyTo))))
  const ids = items.filter(isApplied).map(({ id }) => id)
  const omitted = ids.length > maxDescribedIds ? ` (+${ids.length - maxDescribedIds})` : ''
  describe({
    message: `requested ${request.action} for ${several(ids.length, 'workflow')}; ${countOutcomes(items).refused} refused`,
    after: ids.slice(0, maxDescribedIds).join(', ') + omitted,
  })
  return { items, next }
}

/** Validates the options of the action before any workflow is changed. */
function prepareAction(
  request: BulkRequest,
  why: string,
): (action: Action) => Promise<ActionOutcome> {
  const { action: name, step, event = '', dryRun } = request
  if (step && name !== 'retry') throw badOption('--step applies only to retry')
  if ((request.includeRefused || request.includeChildren) && name !== 'retry')
    throw badOption('--include-refused and --include-children apply only to retry')
  if ((event || request.value) && name !== 'signal')
    throw badOption('--event and --value apply only to signal; to filter by an event, use --awaits')
  if (name === 'cancel') return (action) => cancelWorkflow(action, why)
  if (name === 'retry') return (action) => retry(action, step, request.acceptRisk)
  if (name === 'dismiss') return dismiss
  if (name === 'terminate') {
    requireConfirmation(request.withoutCleanUp || dryRun)
    return async (action) => (await terminate(action)).outcome
  }
  if (event === '') throw badOption('name the event to send with --event')
  const value = parseJsonOption(workflowKind, 'value', request.value)
  return async (action) => (await sendEvent(action, event, value)).outcome
}

async function selectTargets(
  instances: Instances,
  request: BulkRequest,
): Promise<{ readonly targets: readonly Target[]; readonly next: string | null }> {
  const { workflow, ids, only, awaits, app, text, since, until, before, limit } = request
  const { attributes, errorCode } = request
  const filter = { only, awaits, app, text, attributes, errorCode, since, until, before }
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
    isArchived: view.isArchived,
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
