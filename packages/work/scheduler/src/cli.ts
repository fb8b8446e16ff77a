/** `settee job`. */
import { booleanOption, formatInstant, paragraphs } from '@settee/boot/internal/cli'
import { quoteArgument, quoteName, readInstant, renderKeyChanges } from '@settee/boot/internal/cli'
import { renderTable, usageError, type Fields, type ModuleCli } from '@settee/boot/internal/cli'
import type { MethodCommand } from '@settee/boot/internal/cli'
import { several, writeJsonText } from '@settee/kit/internal'
import { formatTimes, type jobApi } from './api.ts'
import { confirmFirings } from './cli/bulk.ts'
import { followLog, renderLog } from './cli/log.ts'
import { importCommand } from './cli/import-jobs.ts'
import {
  describeNextPage,
  renderEdited,
  renderFiring,
  renderFirings,
  renderJob,
} from './cli/render.ts'
import { renderJobs, renderLimits, renderTimes, renderWorkers } from './cli/render.ts'

type Cli = ModuleCli<typeof jobApi.methods>

const methods: NonNullable<Cli['methods']> = {
  list: { render: renderJobs },
  show: { render: renderJob },
  next: { render: renderTimes },
  firings: {
    render: ({ count, keptSince, items }, page) =>
      paragraphs(
        renderFirings(items),
        describeNextPage(count, items.length, page),
        keptSince !== null && `Firings before ${formatInstant(keptSince)} are no longer kept.`,
      ),
  },
  firing: { render: renderFiring },
  log: {
    options: { follow: booleanOption('Keep printing new lines until the run has ended.') },
    render: renderLog,
    run: (context, runDefault) => (context.options['follow'] ? followLog(context) : runDefault()),
  },
  workers: { render: renderWorkers },
  limits: { render: renderLimits },
  add: { render: renderEdited },
  edit: { render: renderEdited },
  reset: { render: renderEdited },
  declare: { render: renderEdited },
  run: {
    render: ({ firing, workerCount, why, isDuplicate }, { job }) =>
      isDuplicate
        ? `Nothing was fired: ${firing ? `firing ${firing}` : 'an earlier firing'} of ${quoteName(job)} already has that id.`
        : paragraphs(
            `Fired ${quoteName(job)}${workerCount === 0 ? ', which is waiting for a worker' : ''}. To follow it: settee job log ${quoteArgument(job)} --firing ${firing} --follow`,
            why !== null && `It has not started: ${why.message}.`,
          ),
  },
  pause: {
    render: ({ job }) => `Paused ${quoteName(job)}. Running firings continue, and new calls wait.`,
  },
  resume: {
    render: ({ job, wasPaused, dropped, caughtUp }) =>
      paragraphs(
        wasPaused ? `Resumed ${quoteName(job)}.` : `${quoteName(job)} was not paused.`,
        caughtUp !== null && `It catches up on ${formatTimes(caughtUp)}.`,
        dropped !== null &&
          `Dropped ${formatTimes(dropped)}. To fire dropped times, see settee job replay --help`,
      ),
  },
  cancel: {
    ...confirmFirings('cancel'),
    render: ({ count }, { job }) => `Cancelled ${several(count, 'firing')} of ${quoteName(job)}.`,
  },
  retry: {
    ...confirmFirings('retry'),
    render: ({ count }, { job }) =>
      count === 0
        ? `${quoteName(job)} has no dead firing; nothing was done.`
        : `Retrying ${several(count, 'dead firing')} of ${quoteName(job)}.`,
  },
  promote: { render: (_answer, { job, firing }) => `Fired ${firing} of ${quoteName(job)} now.` },
  replay: {
    render: ({ count, missedCount, isCapped, catchUp }, { job, dryRun }) =>
      `${quoteName(job)} ${dryRun ? 'would fire' : 'fires'} for ${several(count, 'past time')}` +
      (missedCount > 0 ? `; catchUp '${catchUp}' skips ${missedCount}` : '') +
      (isCapped ? ' or more.' : '.'),
  },
  remove: {
    render: ({ job, dropped }) =>
      paragraphs(
        `Removed the job ${quoteName(job)}.`,
        dropped ? `It had not fired for ${formatTimes(dropped)}.` : false,
      ),
  },
  calendars: {
    render: (calendars) =>
      renderTable(calendars, {
        columns: { calendar: (one) => one.calendar, exclusions: (one) => one.exclusionCount },
        empty: 'No calendars.',
      }),
  },
  setCalendar: {
    render: ({ changes }, { calendar, dryRun }) =>
      [
        dryRun ? 'Nothing was changed.' : `Set the calendar ${quoteName(calendar)}.`,
        ...renderKeyChanges(changes),
      ].join('\n'),
  },
  removeCalendar: { render: ({ calendar }) => `Removed the calendar ${quoteName(calendar)}.` },
}

export const cli: Cli = {
  summary: 'Scheduled jobs, their firings, logs, workers and calendars.',
  methods: Object.fromEntries(
    Object.entries(methods).map(([name, command]) => [
      name,
      { ...addPartitionWarnings(command as MethodCommand), completeRequests },
    ]),
  ),
  commands: [importCommand],
  prepareFiles: { jobs: encodePayload },
}

interface PartitionGaps {
  readonly missingPartitions?: readonly number[]
  readonly laggingPartitions?: readonly number[]
}

function addPartitionWarnings(command: MethodCommand): MethodCommand {
  if (command.render === undefined) return command
  const name = (partitions: readonly number[]): string =>
    `partition${partitions.length > 1 ? 's' : ''} ${partitions.join(', ')}`
  const render = (response: unknown, request: unknown): string => {
    const { missingPartitions: missing, laggingPartitions: lagging } = response as PartitionGaps
    return paragraphs(
      command.render!(response, request as never),
      missing !== undefined &&
        `Warning: this lacks the firings in ${name(missing)}, which did not answer. See: settee partition list`,
      lagging !== undefined &&
        `Warning: the change is stored, but is not yet in effect in ${name(lagging)}. See: settee partition list`,
    )
  }
  return { ...command, render }
}

/**
 * Reads `from` as a local time. `at` is not read that way, because together with --time-zone it
 * could mean either zone.
 */
function completeRequests(requests: readonly Fields[]): readonly Fields[] {
  // Otherwise `retry payout 26` would retry all firings of payout, and then look for a job "26".
  if (requests.slice(1).some(({ job }) => /^#?\d+$/.test(String(job)))) {
    throw usageError('select a single firing with --firing')
  }
  return requests.map((one) => ('from' in one ? { ...one, from: readInstant(one['from']) } : one))
}

/**
 * A payload is text. Any other value is written as JSON, which workers in any language can read.
 */
function encodePayload(fields: Fields): Fields {
  const { payload } = fields
  const isSentAsIs = payload === undefined || payload === null || typeof payload === 'string'
  return isSentAsIs ? fields : { ...fields, payload: writeJsonText(payload) }
}
