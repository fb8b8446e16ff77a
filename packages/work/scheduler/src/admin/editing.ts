/** Admin handlers that create, edit and remove jobs and calendars. */
import type { ApiCall, Difference } from '@settee/boot/internal'
import { differenceOf } from '@settee/boot/internal/api'
import { checkOptionNames, messageOf } from '@settee/kit/internal'
import type { Edited } from '../api.ts'
import { findDueTimes } from '../core/catch-up.ts'
import { decodePayload } from '../client/job.ts'
import {
  checkName,
  defaultPolicy,
  defaultTiming,
  definitionOf,
  hasSchedule,
  type Edits,
} from '../core/options.ts'
import type { Job } from '../core/state.ts'
import { badOption, jobError } from '../errors.ts'
import { managerOf } from '../protocol/job-name.ts'
import { editsOf } from '../server/catalog.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { checkWeekdays } from '../time/cron-weekdays.ts'
import { checkExclusions } from '../time/timetable.ts'
import { calendarOf, versionOfCalendar, type Handlers } from './queries.ts'
import { changesOf, readList, readOptions, writeOptions } from './option-texts.ts'
import { timesOf } from './views.ts'
import { formatTimes } from '../statuses.ts'

interface EditRequest {
  readonly job: string
  readonly edits: Edits | 'reset'
  readonly replacesEdits?: boolean
  readonly paused?: boolean
  readonly ifVersion?: number | undefined
  readonly dryRun: boolean
}

/**
 * The options of a saga's job that may be edited. The payload is excluded because it holds the
 * saga's outline. The handler is excluded because a different handler would end sagas without
 * running their steps.
 */
const sagaOptions = ['app', 'zone', 'labels', 'priority', 'concurrency']
const emptySpec = { timing: defaultTiming, policy: defaultPolicy, payload: '' }

export function jobEditHandlers(
  scheduler: Scheduler,
): Pick<Handlers, 'add' | 'edit' | 'reset' | 'declare' | 'remove'> {
  const { state, catalog } = scheduler
  return {
    add({ job, paused, dryRun, ...optionTexts }, call) {
      if (state.jobs.get(job)?.version)
        throw badOption(`job "${job}" already exists; change it with "settee job edit"`)
      if (!optionTexts.app) throw badOption('use --app to name the application that runs the job')
      return defineJob(scheduler, { job, edits: readOptions(optionTexts), paused, dryRun }, call)
    },
    edit({ job, unset = '', ifVersion, dryRun, ...optionTexts }, call) {
      const names = readList(
        unset.replaceAll(/-(\w)/g, (_whole, letter: string) => letter.toUpperCase()),
      )
      const edits = {
        ...Object.fromEntries(names.map((name) => [name, null])),
        ...readOptions(optionTexts),
      }
      checkOptionNames('a job', edits, writeOptions(catalog.jobOf(job)), badOption)
      return defineJob(scheduler, { job, edits, ifVersion, dryRun }, call)
    },
    reset: ({ job, dryRun }, call) =>
      defineJob(scheduler, { job: catalog.jobOf(job).name, edits: 'reset', dryRun }, call),
    declare({ values, ...request }, call) {
      const { payload } = operatorOptionsOf(state.jobs.get(request.job))
      const edits = { ...(payload !== undefined && { payload }), ...readOptions(values) }
      return defineJob(scheduler, { ...request, edits, replacesEdits: true }, call)
    },
    async remove({ job }, { describe }) {
      const previous = catalog.jobOf(job)
      // Offer no undo if the undo would restore the job without its payload, or would restore a
      // paused job as active.
      const isUndoable =
        previous.version > 0 &&
        previous.declared === '' &&
        previous.payload === '' &&
        !previous.isPaused
      const timetable = hasSchedule(previous.timing) && catalog.timetableOf(previous)
      const dropped = timetable ? findDueTimes(previous, timetable, scheduler.now) : null
      await catalog.remove(job)
      describe({
        message: `removed job "${job}"`,
        ...(dropped && { after: `dropped ${formatTimes(dropped)}` }),
        before: differenceOf(changesOf(previous, emptySpec)).before,
        ...(isUndoable && { undo: { method: 'add', request: { job, ...definitionOf(previous) } } }),
      })
      return { job, ...(dropped && { dropped }) }
    },
  }
}

/**
 * Throws SETTEE_JOB_BAD_OPTION for a payload that a connected worker cannot parse, so that the
 * error appears now and not at the next firing. XXL-Job executors accept any text, and list no
 * handlers.
 */
export function checkPayloadParses(
  { roster }: Scheduler,
  policy: Job['policy'],
  payload: string,
): void {
  if (!roster.poolOf(policy).members.some(({ offers }) => offers.has(policy.handler))) return
  try {
    decodePayload(payload)
  } catch (error) {
    throw badOption(
      `${messageOf(error)}; write JSON such as {"id":1}, or a string with its quotes such as "eu"`,
    )
  }
}

/** Returns the options that operators have set for the job. */
function operatorOptionsOf(job: Job | undefined): Edits {
  if (job === undefined || job.version === 0) return {}
  return job.declared === '' ? definitionOf(job) : editsOf(job)
}

async function defineJob(
  scheduler: Scheduler,
  request: EditRequest,
  { describe }: ApiCall,
): Promise<Edited> {
  const { state, catalog, now } = scheduler
  const { job, edits, replacesEdits } = request
  const previous = state.jobs.get(job)
  checkVersion(job, previous?.version ?? 0, request.ifVersion)
  const draft = catalog.draft(job, edits, replacesEdits)
  const { version, timing } = draft
  if (draft.payload !== previous?.payload)
    checkPayloadParses(scheduler, draft.policy, draft.payload)
  const changes = changesOf(previous ?? emptySpec, draft).map((one) =>
    version === 0 ? { ...one, before: null } : one,
  )
  if (managerOf(job)) checkSagaEdit(job, version, changes)
  // A one-time job whose time is in the past fires immediately, so show that time.
  const after = Math.max(timing.at > 0 ? 0 : now, previous?.firedAt ?? 0)
  if (edits !== 'reset' && timing.cron !== previous?.timing.cron) checkWeekdays(timing.cron)
  const response = {
    version,
    changes,
    timeZone: timing.timeZone,
    times: timesOf(state, timing, after),
  }
  if (request.dryRun) return response
  const { payload: _payload, ...values } = operatorOptionsOf(previous)
  await catalog.edit(job, edits, replacesEdits, request.paused)
  const undo: Difference['undo'] =
    version === 0
      ? { method: 'remove', request: { job } }
      : { method: 'declare', request: { job, values } }
  describe({
    message: `${version === 0 ? 'added' : edits === 'reset' ? edits : 'edited'} job "${job}"`,
    ...differenceOf(changes),
    // The change log does not store payloads, so a change of the payload cannot be undone.
    // A job that was enqueued before it was added has firings, so it cannot be removed.
    ...((version === 0 ? !previous : changes.every(({ key }) => key !== 'payload')) && { undo }),
  })
  return { ...response, version: version + 1 }
}

function checkSagaEdit(job: string, version: number, changes: Edited['changes']): void {
  if (version > 0 && changes.every(({ key }) => sagaOptions.includes(key))) return
  throw badOption(
    `job "${job}" is a ${managerOf(job)} and is declared in code; only these options can be edited: ${sagaOptions.join(', ')}`,
  )
}

export function calendarEditHandlers({
  state,
  catalog,
}: Scheduler): Pick<Handlers, 'setCalendar' | 'removeCalendar'> {
  const isUsed = (name: string) =>
    state.jobs.values().some(({ timing }) => timing.calendar === name)
  const buildUndo = (calendar: string, except?: readonly string[]) =>
    except
      ? { method: 'setCalendar', request: { calendar, values: { except } } }
      : { method: 'removeCalendar', request: { calendar } }
  return {
    async setCalendar({ calendar, values, ifVersion, dryRun }, { describe }) {
      const except = typeof values.except === 'string' ? readList(values.except) : values.except
      const previous = state.calendars.get(calendar)
      checkName('the name of a calendar', calendar)
      checkExclusions(except)
      checkVersion(calendar, versionOfCalendar(previous), ifVersion)
      const [oldEntries, newEntries] = [new Set(previous), new Set(except)]
      const [before, after] = [
        oldEntries.difference(newEntries),
        newEntries.difference(oldEntries),
      ].map((entries) => [...entries].join(', '))
      const changes = [
        ...(previous ? [] : [{ key: 'calendar', before: null, after: calendar }]),
        ...(before || after
          ? [{ key: 'except', before: before || null, after: after || null }]
          : []),
      ]
      if (dryRun) return { version: versionOfCalendar(previous), changes }
      await catalog.setCalendar(calendar, except)
      describe({
        message: `set calendar "${calendar}"`,
        ...differenceOf(changes),
        // A calendar that a job uses cannot be removed.
        ...((previous ? changes.length > 0 : !isUsed(calendar)) && {
          undo: buildUndo(calendar, previous),
        }),
      })
      return { version: versionOfCalendar(except), changes }
    },
    async removeCalendar({ calendar }, { describe }) {
      const previous = calendarOf(state, calendar)
      await catalog.setCalendar(calendar, undefined)
      describe({
        message: `removed calendar "${calendar}"`,
        before: previous.join(', '),
        undo: buildUndo(calendar, previous),
      })
      return { calendar }
    },
  }
}

function checkVersion(name: string, version: number, expectedVersion = version): void {
  if (expectedVersion === version) return
  throw jobError(
    'SETTEE_JOB_REFUSED',
    `"${name}" now has version ${version}, not ${expectedVersion}; reload it and try again`,
  )
}
