/** The output of the `settee saga` commands that list or show sagas and their definitions. */
import type { Shown } from '@settee/boot/internal/api'
import {
  formatInstant,
  formatLabel,
  paragraphs,
  quoteArgument,
  quoteName,
} from '@settee/boot/internal/cli'
import { lineWidth, renderFields, renderTable } from '@settee/boot/internal/cli'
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
import { oneLine, wrapText, type ResponseOf } from '@settee/kit/internal'
import type { EntryView, ActionResult, sagaApi, SagaDetail, SagaView } from '../api.ts'

type Methods = typeof sagaApi.methods
type MethodResponse<Name extends keyof Methods> = Shown<ResponseOf<Methods[Name]>>

export function renderDefinition({ states, findings }: MethodResponse<'definition'>): string {
  return renderTable(states, {
    columns: {
      state: ({ flow, name }) => flow + name,
      kind: ({ marks, type, event }) => marks.join(', ') || `${type} ${event}`,
      next: ({ ways }) => ways.map(({ to }) => to).join(', '),
    },
    empty: 'No application has declared the steps of this saga, or they cannot be read.',
    note: ({ name }) =>
      findings
        .filter(({ state }) => state === name)
        .map((one) => `${one.severity}: ${one.message}`)
        .join(' '),
  })
}

/** The result of an operator action, such as `compensate`. */
export function renderActionResult({ outcome, saga }: ActionResult): string {
  return paragraphs(describeOutcome('saga', outcome), renderSagas([saga]))
}

export function renderSentEvent(
  { saga, id, isNew, isConsumed }: MethodResponse<'signal'>,
  { event }: { readonly event: string },
): string {
  const receiver = `The saga ${quoteName(saga)} with the id ${quoteName(id)}`
  if (isNew === false) return 'Nothing was stored: that signal id has already been used.'
  if (isConsumed === true) return `${receiver} has consumed the event ${quoteName(event)}.`
  const stored = `Stored the event ${quoteName(event)}. ${receiver} receives it when it waits for that event.`
  return isConsumed === false
    ? `${stored} A worker may still refuse it. Check with settee saga show.`
    : stored
}

export function renderSagas(items: readonly SagaView[]): string {
  return renderTable(items, {
    columns: {
      saga: ({ saga, version }) => `${saga}@${version}`,
      id: (one) => one.id,
      state: (one) => formatLabel(statusLabels, 'status', shownStatusOf(one)),
      started: (one) => formatInstant(one.startedAt),
      step: ({ waits }) => waits.map(({ step }) => describeStep(step)).join(', '),
    },
    uncut: ['saga', 'id', 'state'],
    optional: ['started'],
    empty: 'No sagas.',
    footnote: ({ id, why }) => why && `${id}: ${why}`,
  })
}

export function renderSaga(detail: SagaDetail): string {
  const { saga, id, input, traceId } = detail
  const actions = detail.offers.map(({ action, step, writes }) =>
    oneLine(
      `settee saga ${action} ${saga} ${quoteArgument(id)} ${step && `--step ${quoteArgument(step)}`} ${writes.length > 0 ? '[--result JSON]' : ''}`,
    ),
  )
  if (detail.isReported)
    actions.push(oneLine(`settee saga dismiss-reports ${saga} --id ${quoteArgument(id)}`))
  for (const { step, event } of detail.awaitedEvents ?? [])
    actions.push(
      oneLine(
        `settee saga signal ${saga} ${quoteArgument(id)} ${event} --step ${quoteArgument(step)} [--value JSON]`,
      ),
    )
  return paragraphs(
    renderSagas([detail]),
    detail.waits.map(describeWait).join('\n'),
    ...describeWorkers('saga', saga, detail),
    renderFields({ ...describeSearchable(detail), input, trace: oneLine(traceId) }),
    renderEntries([...detail.entries, ...detail.pending]),
    renderFailure(detail),
    renderLog(detail),
    actions.length > 0 && ['Available actions:', ...actions].join('\n  '),
    detail.finalStep !== '' &&
      detail.offers.some(({ order, step }) => order === 'compensate' && step === '') &&
      `Warning: the step ${quoteName(detail.finalStep)} cannot be undone and may have taken effect. Check that before you compensate.`,
  )
}

/** A line for each entry, followed by its reason or result. Long lines are wrapped, not truncated. */
function renderEntries(entries: readonly EntryView[]): string {
  return entries
    .flatMap((entry) => [
      ...wrapAfter(`  ${formatInstant(entry.at)}   `, describeEntry(entry)),
      ...wrapAfter('    └ ', entry.why || entry.result),
    ])
    .join('\n')
}

function wrapAfter(prefix: string, text: string): readonly string[] {
  if (text === '') return []
  return wrapText(oneLine(text), lineWidth - prefix.length).map(
    (line, index) => (index === 0 ? prefix : ' '.repeat(prefix.length)) + line,
  )
}
