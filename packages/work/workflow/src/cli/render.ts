/** The output of the `settee workflow` commands. */
import { inspect } from 'node:util'
import { readValue } from '@settee/bolt/internal'
import { formatAge, formatInstant, formatLabel, paragraphs } from '@settee/boot/internal/cli'
import { quoteArgument, renderFields, renderTable, section } from '@settee/boot/internal/cli'
import {
  describeEntry,
  describeOutcome,
  describeSearchable,
  describeStep,
  describeWait,
  describeWorkers,
  renderFailure,
  renderLog,
} from '@settee/durable/internal/cli'
import { shownStatusOf, statusLabels } from '@settee/durable/internal/text'
import { oneLine, several } from '@settee/kit/internal'
import type { ActionResult, BulkResult, StepView, ValueView } from '../api.ts'
import type { WorkflowDetail, WorkflowView } from '../api.ts'
import { workflowLabels } from '../labels.ts'

const labels = { ...statusLabels, ...workflowLabels }
const maxCellLength = 200

export function renderWorkflows(items: readonly WorkflowView[]): string {
  return renderTable(items, {
    columns: {
      workflow: ({ workflow, version }) => `${workflow}@${version}`,
      id: (one) => one.id,
      state: (one) =>
        formatLabel(labels, 'status', shownStatusOf(one)) +
        (one.hasLaterRun ? ' (earlier run)' : one.isDismissed ? ' (dismissed)' : ''),
      started: ({ startedAt }) => (startedAt === 0 ? '' : formatInstant(startedAt)),
      step: ({ waits }) => waits.map(({ step }) => describeStep(step)).join(', '),
    },
    uncut: ['workflow', 'id', 'state'],
    optional: ['started'],
    empty: 'No workflows.',
    footnote: ({ id, why, hasLaterRun }) =>
      id && why ? `${id}${hasLaterRun ? ' (earlier run)' : ''}: ${why}` : why,
  })
}

export function renderActionResult({ outcome, workflow }: ActionResult): string {
  return paragraphs(describeOutcome('workflow', outcome), renderWorkflows([workflow]))
}

function describeRun({
  runNumber = 1,
  deadlineAt,
}: WorkflowDetail): Record<string, string | false> {
  return {
    run: runNumber > 1 && `${runNumber}; for the one before, add --run-number ${runNumber - 1}`,
    'time limit': deadlineAt !== undefined && formatInstant(deadlineAt),
  }
}

export function renderWorkflow(detail: WorkflowDetail): string {
  const { parent, generation, pivot, traceId, endedAt } = detail
  const signals = detail.signals.map(
    (one) =>
      `  ${formatInstant(one.at)}  ${oneLine(`${describeEntry(one)}${one.why && `: ${one.why}`}${one.answer ? `: ${describeValue(one.answer)}` : ''}`)}`,
  )
  return paragraphs(
    renderWorkflows([detail]),
    detail.waits.map(describeWait).join('\n'),
    (detail.eventTypes ?? [])
      .map(({ event, type }) => oneLine(`The data of "${event}" is ${type}.`))
      .join('\n'),
    detail.status === 'terminated' && 'No clean-up and no compensation has run.',
    !detail.isLatest && 'This id has a later run.',
    detail.isErased === true && 'An operator has erased the input, the result and the history.',
    !detail.isComplete && 'The history, or its large values, are not available.',
    ...describeWorkers('workflow', detail.workflow, detail),
    renderFields({
      ended: endedAt !== null && formatInstant(endedAt),
      parent: parent && oneLine(`${parent.workflow} ${quoteArgument(parent.id)}`),
      ...describeRun(detail),
      generation:
        generation > 0 && `${generation}; for the one before, add --generation ${generation - 1}`,
      ...describeSearchable(detail),
      input: describeValue(detail.input),
      status: describeValue(detail.customStatus),
      result: describeValue(detail.result),
      pivot: pivot && `${oneLine(pivot)} may have taken effect, and cannot be undone`,
      trace: oneLine(traceId),
    }),
    renderFailure(detail),
    renderSteps(detail),
    renderLog(detail),
    section('Events and actions', signals.join('\n')),
    detail.retry?.from ? oneLine(`A retry continues at ${detail.retry.from}.`) : '',
    section('Available actions', listCommands(detail).join('\n')),
  )
}

function renderSteps({ steps, from, operationCount }: WorkflowDetail): string {
  const table = renderTable(steps, {
    columns: {
      step: ({ step, isPivot }) => step + (isPivot ? ' (pivot)' : ''),
      state: (one) => formatLabel(labels, 'status', one.status),
      result: ({ target, value }) =>
        [target && `${target.workflow} ${target.id}`, describeValue(value)]
          .filter(Boolean)
          .join(': '),
      started: (one) => formatInstant(one.startedAt),
      took: ({ startedAt, endedAt }) =>
        endedAt === null ? '' : formatAge(Math.max(endedAt - startedAt, 0)),
    },
    uncut: ['step', 'state'],
    optional: ['started', 'took'],
    note: describeAttempts,
  })
  const range = `Steps ${from} to ${from + steps.length - 1} of ${operationCount}.`
  return paragraphs(
    table,
    steps.length < operationCount &&
      `${steps.length > 0 ? range : `It has ${operationCount} steps.`} For others, add --from NUMBER.`,
  )
}

function describeAttempts({ attempts, compensation, progress, why }: StepView): string {
  return [
    progress && `progress: ${describeValue(progress)}`,
    attempts.count > 1 && several(attempts.count, 'attempt'),
    compensation.count > 1 && `${compensation.count} attempts to compensate`,
    compensation.items.at(-1)?.status === 'skipped' && 'an operator skipped the compensation',
    why,
  ]
    .filter(Boolean)
    .join('; ')
}

function describeValue(value: ValueView | undefined): string {
  if (value === undefined) return ''
  const { text, length, source } = value
  if (text !== undefined && text.length <= maxCellLength)
    return oneLine(text.startsWith('~') ? inspect(readValue(text), { depth: 6 }) : text)
  return `${length} characters; see settee workflow value … ${quoteArgument(source)}`
}

function listCommands(detail: WorkflowDetail): string[] {
  const target = `${detail.workflow} ${quoteArgument(detail.id)}`
  const canRewind = detail.isLatest && detail.steps.some(({ retryRefusal }) => retryRefusal === '')
  const { retry, canRepeat } = detail
  const commands = [
    ...(retry || canRepeat
      ? [`retry ${target}${detail.isDismissed ? ' --include-dismissed' : ''}`]
      : []),
    ...detail.awaitedEvents.map((event) => `signal ${target} ${event} [--value JSON]`),
    ...(canRewind ? [`retry ${target} --step STEP`] : []),
    ...(detail.isReported
      ? [`dismiss-reports ${detail.workflow} --id ${quoteArgument(detail.id)}`]
      : []),
    ...detail.offers.map(({ action, step }) => {
      if (action === 'withdraw') return `${action} ${target} ${quoteArgument(step)}`
      const flag = action === 'terminate' ? ' --without-clean-up' : ''
      return `${action} ${target}${step && ` --step ${quoteArgument(step)}`}${flag}`
    }),
  ]
  return commands.map((command) => `  ${oneLine(`settee workflow ${command}`)}`)
}

const bulkLabels = {
  selected: 'selected',
  followed: 'done',
  waiting: 'stored for a worker',
  refused: 'refused',
  'omitted.dismissed': 'omitted: dismissed',
  'omitted.superseded': 'omitted: has a later run',
  'omitted.child': 'omitted: a child',
  'omitted.refusal': 'omitted: ended by a refusal',
}

export function renderBulkItems(items: BulkResult['items']): string {
  return renderTable(items, {
    columns: { id: (one) => one.id, outcome: ({ outcome }) => bulkLabels[outcome] },
    footnote: ({ id, why }) => why && `${id}: ${why}`,
  })
}
