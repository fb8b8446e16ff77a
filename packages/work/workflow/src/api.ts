/** The admin API of workflows, used by the console and the command line. */
import { countUpTo, requestFields, withPreconditions } from '@settee/boot/internal/api'
import { ArchiveStatus, erasureFields, timeRangeFields } from '@settee/boot/internal/archive-api'
import {
  attributesField,
  cursorField,
  defaultListLimit,
  reportListFields,
  reportSelectionFields,
  ReportView,
  searchFields,
  summarizeReports,
} from '@settee/durable/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'
import { ActionResult, BulkResult, DefinitionView, groups } from './views-api.ts'
import { HistoryPart, WorkflowDetail, WorkflowView } from './views-api.ts'

export { DefinitionView, endings, groups, omissions } from './views-api.ts'
export type { ActionResult, Attempts, BulkResult, HistoryPart, Offer } from './views-api.ts'
export type { SignalView, StepView, ValueView, WorkflowDetail, WorkflowView } from './views-api.ts'

const [number, string, boolean] = [v.number(), v.string(), v.boolean()]
const bulkActions = ['signal', 'cancel', 'terminate', 'retry', 'dismiss'] as const
const maxBulkCount = 500
/** Keeps each request short, also if its workflows are read from the archive. */
export const workflowsPerRequest = 25
export const stepsPerPage = 100

const { text, flag, whole, dryRun } = requestFields
const maxBodyBytes = 2 ** 24
const workflow = text('Name of the workflow, as NAME or NAME@VERSION.')
const acceptRisk = flag(
  'Retry although that may repeat steps that have succeeded or the work of a child, or overlook what the code did after the failure.',
)
const includeDismissed = flag(
  'Retry also if the report was dismissed, although the work may have been done manually.',
)
const ofWorkflow = { workflow, id: text('Id of the workflow, usually a business key.') }
const ofRun = {
  ...ofWorkflow,
  generation: v.optional(whole('An earlier generation of a workflow that has continued, from 0.')),
  runNumber: v.optional(whole('The number that a start with ifEnded has returned, from 1.')),
  run: v.optional(whole('An earlier run of this id, as "settee workflow list --json" prints it.')),
}
const json = (summary: string) => v.optional(text(summary, 2 ** 23), '')
const step = text('Name of the step, as "settee workflow show" prints it.', 2000)
const signalId = v.optional(text('Deduplication id: a request with the same id has effect once.'))
const early = flag('Store the event although its name is almost that of an awaited event.')
const withoutCleanUp = flag('Confirm that no clean-up and no compensation runs. Required.')
const filterFields = {
  only: v.optional(v.picklist([...groups, 'waiting', 'reported'])),
  awaits: v.optional(text('Only the workflows that are waiting for this event.')),
  app: v.optional(text('Only the workflows that this application orchestrates.')),
  text: v.optional(text('Part of an id.')),
  ...searchFields,
  ...timeRangeFields,
  before: cursorField,
}

export const workflowFilterNames = Object.keys(filterFields)

const contract = defineContract('settee.Workflow', {
  list: method({
    http: 'GET /workflows',
    summary: 'List workflows: stuck ones first, then the oldest open ones, then the ended ones.',
    request: v.object({
      workflow: v.optional(workflow, ''),
      id: v.optional(text('Only the workflows with this id, with all their generations.')),
      ...filterFields,
      limit: countUpTo(500, defaultListLimit),
    }),
    response: v.object({
      /** The matches that are not archived, plus the archived ones of this page. A lower bound. */
      count: number,
      items: v.array(WorkflowView),
      /** Pass this as `before` to get the next page, which can also follow an empty page. */
      next: v.nullable(string),
      archive: ArchiveStatus,
    }),
  }),
  definitions: method({
    http: 'GET /definitions',
    summary: 'List every version of every workflow, with its workers and counts.',
    request: v.object({}),
    response: v.array(DefinitionView),
  }),
  show: method({
    http: 'GET /workflows/:workflow/:id',
    role: 'operator',
    summary:
      "Show a workflow's steps, error and log, what it waits for, and the available actions.",
    request: v.object({
      ...ofRun,
      from: v.optional(whole('Number of the first step to show. Default: the last page.')),
      limit: countUpTo(500, stepsPerPage),
    }),
    response: WorkflowDetail,
  }),
  value: method({
    http: 'GET /workflows/:workflow/:id/value',
    role: 'operator',
    summary: 'Print a whole input or result of a workflow.',
    request: v.object({
      ...ofRun,
      source: text(
        'input, result, error, status, answer:INDEX, step:STEP, progress:STEP or signal:INDEX.',
        2000,
      ),
    }),
    response: v.object({
      /** JSON. After a leading `~`, it has tags such as `$bigint` and `$date`. Secrets are masked. */
      text: string,
    }),
  }),
  query: method({
    http: 'GET /workflows/:workflow/:id/query',
    role: 'operator',
    summary: 'Run a query of a workflow in one of its workers. This changes nothing.',
    request: v.object({
      ...ofRun,
      name: v.optional(text('Name of the query. Without it, the answer is the list of names.')),
      value: v.optional(text('The value for the query, as JSON.', 1500)),
    }),
    /** The answer, in the form of the method `value`. */
    response: v.object({ text: string }),
  }),
  histories: method({
    http: 'GET /definitions/:workflow/histories',
    role: 'operator',
    summary: 'Return one page of the stored histories of the open workflows of a version.',
    request: v.object({
      workflow: text('The workflow, as NAME@VERSION.'),
      after: v.optional(
        v.pipe(
          text('The "next" value of a page.'),
          v.regex(/^\d+\.\d+(\.\d+\.\d+)?$/, 'must be the "next" value of a page'),
        ),
      ),
    }),
    response: v.object({ parts: v.array(HistoryPart), next: v.nullable(string) }),
  }),
  start: method({
    http: 'POST /workflows/:workflow/:id/start',
    summary: 'Start a workflow once per id, by default in the highest version that has workers.',
    maxBodyBytes,
    request: v.strictObject({
      ...ofWorkflow,
      input: json('As JSON.'),
      attributes: attributesField,
    }),
    response: v.object({ isNew: boolean, version: string, workerCount: number }),
  }),
  signal: method({
    http: 'POST /workflows/:workflow/:id/signal',
    summary: 'Send an event to a workflow.',
    maxBodyBytes,
    request: v.strictObject({
      ...ofWorkflow,
      event: text('Name of the event.'),
      value: json('As JSON.'),
      step: v.optional(text('Refuse the event unless this wait is open and awaits it.', 2000)),
      early,
      signalId,
    }),
    response: v.object({ ...ActionResult.entries, isNew: boolean }),
  }),
  withdraw: method({
    http: 'POST /workflows/:workflow/:id/withdraw',
    summary: "Take back an operator's event that is unread, or whose data has stopped the code.",
    request: v.strictObject({ ...ofWorkflow, event: text('Name of the event.') }),
    response: ActionResult,
  }),
  cancel: method({
    http: 'POST /workflows/:workflow/:id/cancel',
    summary: 'Cancel a workflow and its children. Its clean-up and its compensations run.',
    request: v.strictObject({
      ...ofWorkflow,
      step: v.optional(
        text(
          'A pivot with an unknown outcome, which you know had no effect, or a child that has passed one.',
          2000,
        ),
      ),
    }),
    response: ActionResult,
  }),
  terminate: method({
    http: 'POST /workflows/:workflow/:id/terminate',
    summary: 'End a workflow and its children at once. No clean-up and no compensation runs.',
    request: v.strictObject({ ...ofWorkflow, withoutCleanUp }),
    response: v.object({ ...ActionResult.entries, childCount: number }),
  }),
  reports: method({
    http: 'GET /reports',
    summary: 'List the failures of workflows that no operator has handled yet, by cause.',
    request: v.strictObject(reportListFields),
    response: v.array(ReportView),
  }),
  dismissReports: method({
    http: 'POST /reports/:workflow/dismiss',
    summary: 'Mark the reported failures of all workflows with this name as handled.',
    request: v.strictObject({ workflow: text('Name of the workflow.'), ...reportSelectionFields }),
    response: v.object({ count: number }),
  }),
  erase: method({
    http: 'POST /workflows/:workflow/:id/erase',
    summary:
      'Erase the input, result and history of an ended workflow, in all generations. This cannot be undone.',
    request: v.strictObject(ofWorkflow),
    response: v.object(erasureFields),
  }),
  retry: method({
    http: 'POST /workflows/:workflow/:id/retry',
    summary: 'Continue a failed or stuck workflow, or with --step run it again from that step.',
    request: v.strictObject({
      ...ofWorkflow,
      step: v.optional(step),
      acceptRisk,
      includeDismissed,
      signalId,
    }),
    response: ActionResult,
  }),
  skip: method({
    http: 'POST /workflows/:workflow/:id/skip',
    summary: 'Skip a sleep, or a step or compensation that you have completed manually.',
    maxBodyBytes,
    request: v.strictObject({ ...ofWorkflow, step, result: json("The step's result, as JSON.") }),
    response: ActionResult,
  }),
  dismiss: method({
    http: 'POST /workflows/:workflow/:id/dismiss',
    summary:
      'Mark the unused events or ignored errors of a workflow, or else its reports, as handled.',
    request: v.strictObject(ofWorkflow),
    response: ActionResult,
  }),
  bulk: method({
    http: 'POST /bulk/:action',
    summary: 'Apply an action to all workflows that match a filter, or to a list of ids.',
    maxBodyBytes: 2 ** 20,
    request: v.strictObject({
      action: v.picklist(bulkActions),
      workflow,
      // If `workflow` is empty, each is `NAME/ID`, or `NAME#RUN/ID` to require the latest run.
      ids: v.optional(
        v.pipe(
          v.array(text('An id.', 1000)),
          v.maxLength(maxBulkCount),
          v.description('The ids, in place of a filter; separated by commas.'),
        ),
      ),
      ...filterFields,
      limit: v.optional(
        v.pipe(
          whole('Number of workflows per request; the command continues until all are done.'),
          v.minValue(1),
          v.maxValue(maxBulkCount),
        ),
        maxBulkCount,
      ),
      step: v.optional(text('For retry: the step from which each workflow runs again.', 2000)),
      includeChildren: flag(
        'For retry: also continue ended workflows that another one has started.',
      ),
      acceptRisk,
      includeDismissed,
      includeRefused: flag('For retry: also continue the workflows that have ended by a refusal.'),
      event: v.optional(text('For signal: the name of the event.')),
      value: json('For signal: the data of the event, as JSON.'),
      early,
      withoutCleanUp: flag('For terminate: confirm that no clean-up and no compensation runs.'),
      signalId,
      dryRun,
    }),
    response: BulkResult,
  }),
})

/** The request is that of the workflow's page, so that a dialog uses the response that is shown. */
function onWorkflow(select: (detail: WorkflowDetail) => object) {
  return {
    read: 'show',
    request: (action: Record<'workflow' | 'id', string>) => ({
      workflow: action.workflow,
      id: action.id,
      limit: stepsPerPage,
    }),
    select: (detail: WorkflowDetail) => ({
      runNumber: detail.runNumber ?? 1,
      operatorSignalCount: detail.operatorSignalCount ?? 0,
      ...select(detail),
    }),
  } as const
}

/** The progress of a healthy workflow is no conflict. */
function selectState({ status, endedAt, run }: WorkflowDetail): object {
  return { isStuck: status === 'troubled' || status === 'dead', endedRun: endedAt && run }
}

export const workflowApi = withPreconditions(contract, {
  signal: onWorkflow(() => ({})),
  withdraw: onWorkflow(selectState),
  cancel: onWorkflow(selectState),
  terminate: onWorkflow(selectState),
  skip: onWorkflow(selectState),
  retry: onWorkflow((detail) => ({
    ...selectState(detail),
    from: detail.retry?.from ?? null,
    hasRisk: detail.retry?.risk !== undefined,
    isDismissed: detail.isDismissed === true,
  })),
  dismiss: onWorkflow((detail) => ({
    ...selectState(detail),
    isReported: detail.isReported === true,
    eventCount: detail.eventCount ?? 0,
  })),
  dismissReports: {
    read: 'reports',
    request: ({ workflow: name, id, group }) => ({ name, id, group }),
    select: summarizeReports,
  },
})
