/** The output that the commands of sagas and of workflows share. */
import type { ArchiveStatus } from '@settee/boot/internal/archive-api'
import { describeOmitted, formatArchiveStatus, formatInstant } from '@settee/boot/internal/cli'
import { formatLabel, formatPairs, paragraphs } from '@settee/boot/internal/cli'
import { quoteArgument, quoteName, renderTable, section } from '@settee/boot/internal/cli'
import { oneLine, printable } from '@settee/kit/internal'
import { defaultListLimit, type Diagnosis, type VersionView, type WaitView } from '../api.ts'
import { stepKeyOf } from '../core/step-key.ts'
import { undoSuffix } from '../core/step-key.ts'
import { entryLabels, signalLabels } from '../labels.ts'
import type { Searchable } from '../protocol/queries.ts'
import type { Kind } from '../server/kind.ts'

type Noun = Kind['name']

interface Page {
  readonly count: number
  readonly items: readonly unknown[]
  readonly next?: string | null | undefined
  readonly archive?: ArchiveStatus | undefined
}

export function renderDefinitions<Name extends Noun>(
  noun: Name,
  definitions: readonly (VersionView & Record<Name, string>)[],
): string {
  return renderTable(definitions, {
    columns: {
      [noun]: (one) => `${one[noun]}@${one.version}${one.isPaused ? ' (paused)' : ''}`,
      app: (one) => one.app,
      workers: (one) => one.workerCount,
      instances: ({ counts }) =>
        formatPairs(Object.fromEntries(Object.entries(counts).filter(([, count]) => count !== 0))),
    },
    empty: `No ${noun} is defined.`,
  })
}

/** Adds to the table of a list what it omits. */
export function renderPage(
  noun: Noun,
  table: string,
  page: Page,
  {
    before,
    limit = defaultListLimit,
  }: { readonly before?: string | undefined; readonly limit?: number },
): string {
  const { count, items, next, archive } = page
  const hasNext = typeof next === 'string'
  const isCutShort = hasNext && items.length < limit
  return paragraphs(
    items.length === 0 && hasNext ? 'The search has found nothing so far.' : table,
    isCutShort && 'The search has stopped at its time limit, and there may be more matches.',
    !isCutShort &&
      before === undefined &&
      describeOmitted(count - items.length, `--${noun} or --only`),
    hasNext && `For the next page, add --before ${next}`,
    formatArchiveStatus(archive).join('\n'),
  )
}

export function renderStart(
  noun: Noun,
  name: string,
  id: string,
  { isNew, version, workerCount }: { isNew: boolean; version: string; workerCount: number },
): string {
  const outcome = isNew
    ? `Started in version ${version}${workerCount === 0 ? ', which is waiting for a worker' : ''}.`
    : 'Nothing was started: that id has already been used.'
  return `${outcome} See: settee ${noun} show ${name} ${quoteArgument(id)}`
}

export function describeOutcome(noun: Noun, outcome: 'followed' | 'waiting'): string {
  if (outcome === 'followed') return 'The action was carried out.'
  return `The action is stored and is waiting for a worker, which may still refuse it. Check with settee ${noun} show.`
}

/** Returns the reasons why an open saga or workflow cannot run. */
export function describeWorkers(
  noun: Noun,
  name: string,
  detail: Pick<VersionView, 'version' | 'workerCount' | 'isPaused'> & { endedAt: number | null },
): (string | false)[] {
  const { version, workerCount, isPaused, endedAt } = detail
  if (endedAt !== null) return []
  return [
    workerCount === 0 && 'No worker is running this version.',
    isPaused &&
      `This version is paused. To resume it: settee job resume ${noun}:${name}@${version}`,
  ]
}

export function describeWait({ step, kind, event, since, until }: WaitView): string {
  const waitTarget = {
    call: 'its result',
    retry: 'its next attempt',
    sleep: 'its timer',
    limit: `a permit of the limit ${quoteName(event)}`,
    condition: 'its condition',
    child: `the child ${quoteName(event)}`,
    person: 'an operator',
    event: `the event ${quoteName(event)}`,
  }[kind]
  const end = until === null ? '' : `, until ${formatInstant(until)}`
  const subject = step.endsWith(undoSuffix)
    ? `compensation of ${quoteName(stepKeyOf(step))}`
    : `step ${quoteName(step)}`
  return oneLine(
    `The ${subject} has been waiting for ${waitTarget} since ${formatInstant(since)}${end}.`,
  )
}

/** Fields for `renderFields`. The attributes have the form that `--attributes` accepts. */
export function describeSearchable({
  attributes,
  errorCode,
}: Searchable): Record<string, string | undefined> {
  return {
    attributes: attributes && printable(JSON.stringify(attributes)),
    'error code': errorCode,
  }
}

export function renderFailure({ failure }: Diagnosis): string | false {
  if (failure === undefined) return false
  const { step, errors, stack } = failure
  const lines = [
    ...errors.map((one, i) => `  ${i === 0 ? '' : 'caused by '}${one}`),
    ...stack
      .split('\n')
      .filter(Boolean)
      .map((line) => `    ${oneLine(line).trim()}`),
  ]
  return section(
    step === '' ? 'Error' : `Error in ${oneLine(describeStep(step))}`,
    lines.join('\n'),
  )
}

/** Shows the first line of each entry, because each failed attempt logs a whole stack. */
export function renderLog({ log = [] }: Diagnosis): string | false {
  const lines = log.map(({ at, text }) => {
    const [first = '', ...rest] = text.split('\n')
    return `  ${formatInstant(at)}  ${oneLine(first)}${rest.length > 0 ? ' … (more with --json)' : ''}`
  })
  return section('Log', lines.join('\n'))
}

export function describeStep(step: string): string {
  return step.endsWith(undoSuffix) ? `compensation of ${stepKeyOf(step)}` : step
}

export function describeEntry({
  kind,
  name,
  step,
}: Record<'kind' | 'name' | 'step', string>): string {
  const [group = '', action = ''] = kind.split('.')
  const values: Readonly<Record<string, string>> = {
    name,
    step: describeStep(step),
    action: step === '' ? action : `${action} (${describeStep(step)})`,
  }
  const labels = { ...entryLabels, ...signalLabels }
  // All operator actions share the label of their group.
  const text = formatLabel(labels, 'entry', `entry.${kind}` in labels ? kind : group).replaceAll(
    /\{(\w+)\}/g,
    (_placeholder, field: string) => values[field]!,
  )
  return group === 'end' && name !== '' ? `${text}; next: ${name}` : text
}

/** A checked module may have opened a pool, which would keep the process alive. */
export async function exitAfterOutput(code: number): Promise<never> {
  for (const stream of [process.stdout, process.stderr])
    await new Promise((resolve) => stream.write('', resolve))
  return process.exit(code)
}
