/** Compares the engine with a reference that samples the wall clock every five minutes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { clockChanges, timingOf } from '../../test/support/time/timing.ts'
import { timetableOf } from './timetable.ts'

const stepMs = 300_000
const stepsOfDay = 288
const allHours = [...Array(24).keys()]
const weekdays = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat']

interface Sample {
  readonly instant: number
  readonly shown: Date
  /** The local times that the clock has reached or passed for the first time with this step. */
  readonly reached: readonly Date[]
}

function watchClock(timeZone: string, middle: number): Sample[] {
  const format = new Intl.DateTimeFormat('sv-SE', {
    timeZone,
    dateStyle: 'short',
    timeStyle: 'short',
  })
  let latest: number | undefined
  return Array.from({ length: 5 * stepsOfDay }, (_, i) => {
    const instant = middle + (i - 2.5 * stepsOfDay) * stepMs
    const shown = new Date(`${format.format(instant).replace(' ', 'T')}Z`)
    const reached: Date[] = []
    latest ??= shown.getTime() - stepMs
    while (latest < shown.getTime()) reached.push(new Date((latest += stepMs)))
    return { instant, shown, reached }
  })
}

function isOpen(except: readonly string[], local: Date): boolean {
  const [day, time] = local.toISOString().slice(0, 16).split('T') as [string, string]
  return !except.some((entry) => {
    const [from, to] = entry.split('-') as [string, string]
    if (entry.includes(':'))
      return from < to ? time >= from && time < to : time >= from || time < to
    return (
      [day, day.slice(5), weekdays[local.getUTCDay()]].includes(entry) &&
      !except.includes(`!${day}`)
    )
  })
}

for (const [timeZone, change] of clockChanges) {
  test(`next times are one fixed set around the change of ${timeZone} at ${change}`, async () => {
    const middle = Date.parse(change)
    const samples = watchClock(timeZone, middle)
    const day = change.slice(0, 10)
    const hourRanges = ['23:30-00:20', '01:15-01:45', '01:50-02:40', '03:00-03:30', '04:00-23:00']
    const jobs = fc.record({
      minutes: fc.subarray([0, 15, 30, 45, 55], { minLength: 1 }),
      hours: fc.oneof(fc.constant(allHours), fc.subarray([0, 1, 2, 3, 12, 23], { minLength: 1 })),
      days: fc.oneof(fc.constant(weekdays), fc.subarray(weekdays, { minLength: 1 })),
      fixedRateMs: fc.constantFrom(0, 0, 0, 7 * stepMs),
      except: fc.subarray([day, `!${day}`, day.slice(5), 'sat', 'sun', ...hourRanges], {
        maxLength: 3,
      }),
    })
    const property = fc.property(jobs, ({ minutes, hours, days, fixedRateMs, except }) => {
      const matches = (local: Date): boolean =>
        minutes.includes(local.getUTCMinutes()) &&
        hours.includes(local.getUTCHours()) &&
        days.includes(weekdays[local.getUTCDay()]!) &&
        isOpen(except, local)
      const isDue = ({ instant, shown, reached }: Sample): boolean =>
        fixedRateMs > 0
          ? instant % fixedRateMs === 0
          : (hours.length === 24 ? [shown] : reached).some(matches)
      const firings = samples
        .filter((sample) => isDue(sample) && isOpen(except, sample.shown))
        .map((sample) => sample.instant)
      const cron = fixedRateMs > 0 ? '' : `${minutes.join()} ${hours.join()} * * ${days.join()}`
      const timetable = timetableOf(timingOf({ cron, fixedRateMs, timeZone, except }))
      const end = samples.at(-1)!.instant
      const beyond = timetable.next(end)
      assert.ok(beyond > end)
      const nearChange = allHours.map((i) => middle + (i - 8) * 2 * stepMs)
      const starts = firings.length === 0 ? [] : [...nearChange, ...firings]
      for (const after of [...starts.flatMap((ms) => [ms - 1, ms]), samples[0]!.instant]) {
        assert.equal(timetable.next(after), firings.find((ms) => ms > after) ?? beyond)
      }
    })
    await fc.assert(property, { seed: 1, numRuns: 30 })
  })
}
