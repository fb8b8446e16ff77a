/** The admin API handlers of workflows, loaded on the first request. */
import { randomUUID } from 'node:crypto'
import type { ApiCall } from '@settee/boot/internal'
import {
  callOwner,
  defineService,
  dismissReports,
  eraseInstance,
  findInstance,
  findVersion,
  listReports,
  parseJsonOption,
  parseStartHeaders,
  routeById,
  rowOf,
  startByOperator,
  type StoredAction,
} from '@settee/durable/internal/admin'
import { splitName, type Instances, type Service } from '@settee/durable/internal/server'
import { several } from '@settee/kit/internal'
import { findNewIdProblem } from '@settee/scheduler/internal/durable'
import type { ActionResult } from '../api.ts'
import { badOption } from '../errors.ts'
import { encodeInput } from '../values.ts'
import { cancelWorkflow, createAction, dismiss, prepareRetry, sendEvent } from './actions.ts'
import { skip, withdraw, type Action, type ActionOutcome } from './actions.ts'
import { applyToMany } from './bulk.ts'
import { workflowKind } from './kind.ts'
import { queryHandlers, queryHandlersById, type Handlers } from './queries.ts'
import { requireConfirmation, terminate } from './terminate.ts'
import { viewOf } from './views.ts'

type ActionRequest = Pick<Action, 'workflow' | 'id'> & { readonly signalId?: string | undefined }

/** How long to wait until a worker applies or refuses an action. */
const waitMs = 3000

const handlersById = routeById(createHandlersById)

/** Returns whether the id is new. */
const startService = defineService(
  'start',
  ({ monitor }, fields: Record<'job' | 'id' | 'payload', string> & { trace?: string }) =>
    startByOperator(monitor, fields),
)

export const handlerServices: readonly Service[] = [handlersById.service, startService]

export function createHandlers(instances: Instances): Handlers {
  return {
    ...queryHandlers(instances),
    ...handlersById.route(instances),
    start: (fields, call) => start(instances, fields, call),
    reports: (request) => listReports(instances, request),
    dismissReports: ({ workflow: name, ...selection }, call) =>
      dismissReports(instances, { name, ...selection }, call),
    async erase({ workflow, id }, { describe }) {
      const isFound = await eraseInstance(instances, workflow, id)
      describe({ message: `erased the data of workflow "${workflow}" with id "${id}"` })
      return { isFound }
    },
    bulk: (fields, call) => applyToMany(instances, fields, call),
  }
}

/** @param verb begins the message in the change log, and is followed by the workflow. */
async function act<Result extends { readonly outcome: ActionOutcome }>(
  instances: Instances,
  { workflow, id, signalId = randomUUID() }: ActionRequest,
  { by, describe }: ApiCall,
  apply: (action: Action) => Promise<Result>,
  verb: (result: Result) => string,
): Promise<Result & ActionResult> {
  const view = async () => viewOf(rowOf(await findInstance(instances, workflow, id)))
  const before = await view()
  let pending: StoredAction | undefined
  const onStored = (stored: StoredAction): void => void (pending = stored)
  const result = await apply(
    createAction(instances, { workflow, id, by, signalId, waitMs, onStored }),
  )
  const after = await view()
  describe({
    message: `${verb(result)} workflow "${after.workflow}" with id "${id}"`,
    before: before.status,
    after: pending === undefined ? after.status : '',
    pending,
  })
  return { ...result, workflow: after }
}

/** These handlers run in the partition of the workflow. */
function createHandlersById(
  instances: Instances,
): Pick<
  Handlers,
  | 'show'
  | 'value'
  | 'query'
  | 'signal'
  | 'withdraw'
  | 'cancel'
  | 'terminate'
  | 'retry'
  | 'skip'
  | 'dismiss'
> {
  const request = (
    verb: string,
    fields: ActionRequest,
    call: ApiCall,
    apply: (action: Action) => Promise<ActionOutcome>,
  ) =>
    act(
      instances,
      fields,
      call,
      async (action) => ({ outcome: await apply(action) }),
      () => verb,
    )

  return {
    ...queryHandlersById(instances),
    signal({ event, value, step, early, ...fields }, call) {
      const data = parseJsonOption(workflowKind, 'value', value)
      return act(
        instances,
        fields,
        call,
        (action) => sendEvent(action, { event, value: data, step, early }),
        ({ isNew }) => `${isNew ? 'sent' : 'did not repeat'} event "${event}" to`,
      )
    },
    withdraw: ({ event, ...fields }, call) =>
      request(`took back event "${event}" of`, fields, call, (action) => withdraw(action, event)),
    cancel: ({ step, ...fields }, call) =>
      request('cancelled', fields, call, (action) => cancelWorkflow(action, call.why, step)),
    terminate({ withoutCleanUp, ...fields }, call) {
      requireConfirmation(withoutCleanUp)
      return act(instances, fields, call, terminate, describeTermination)
    },
    retry(fields, call) {
      const { step } = fields
      const verb = step ? `retried from step "${step}" the` : 'retried'
      return request(verb, fields, call, async (action) => (await prepareRetry(action, fields))())
    },
    skip({ step, result, ...fields }, call) {
      const value = parseJsonOption(workflowKind, 'result', result)
      return request(`skipped "${step}" of`, fields, call, (action) => skip(action, step, value))
    },
    dismiss: (fields, call) =>
      request('dismissed the unused events or reports of', fields, call, dismiss),
  }
}

function describeTermination({ childCount }: { readonly childCount: number }): string {
  const children = childCount > 0 ? ` ${several(childCount, 'descendant')} and` : ''
  return `terminated without clean-up${children}`
}

async function start(
  instances: Instances,
  { workflow, id, input, attributes }: Parameters<Handlers['start']>[0],
  { describe }: ApiCall,
) {
  const problem = findNewIdProblem(id)
  if (problem !== undefined) throw badOption(problem)
  const { job, workerCount } = await findVersion(instances, workflow)
  const payload = encodeInput(parseJsonOption(workflowKind, 'input', input))
  const call = {
    job: job.name,
    id,
    payload,
    trace: parseStartHeaders(instances.monitor, attributes),
  }
  const isNew = await callOwner(instances, { name: workflow, id }, startService, call)
  describe({
    message: isNew
      ? `started workflow "${workflow}" with id "${id}"`
      : `did not start workflow "${workflow}": id "${id}" already exists`,
  })
  return { isNew, version: splitName(job).version, workerCount }
}
