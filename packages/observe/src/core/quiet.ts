/** When nobody is told: at hours of the week on the clock of a place, or until an end. */
import type { Alert, Quiet, QuietTime } from '../alerts/api.ts'
import { badAlert } from '../errors.ts'
import { parseMatchers } from './condition.ts'
import type { Labels } from './readings.ts'

type Matched = Pick<Alert, 'rule' | 'severity' | 'labels'>

const weekdays = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun']

/**
 * Tells of an alert which of `quiets` holds it back at `now`; empty when none does. Throws
 * SETTEE_OBSERVE_BAD_ALERT when one of them makes no sense.
 */
export function quietAt(quiets: readonly Quiet[], now: number): (alert: Matched) => string {
  const active = quiets
    .map((quiet) => ({ quiet, matches: parseMatch(quiet.match) }))
    .filter(({ quiet }) => ('endsAt' in quiet ? now < quiet.endsAt : isWithin(quiet, now)))
  return (alert) => active.find(({ matches }) => matches(allLabelsOf(alert)))?.quiet.name ?? ''
}

/** With rule and severity, under the names that Prometheus gives them. */
export function allLabelsOf({ rule, severity, labels }: Matched): Labels {
  return { ...labels, alertname: rule, severity }
}

function parseMatch(match: string): (labels: Labels) => boolean {
  if (match === '*') return () => true
  return parseMatchers(match.includes('=') ? match : `alertname=${match}`)
}

function isWithin({ hours, days, timeZone }: QuietTime, now: number): boolean {
  // Times with two digits each compare as texts.
  const [from = '', to = '', ...rest] = hours.split('-')
  if (
    rest.length > 0 ||
    from === to ||
    ![from, to].every((time) => /^(([01]\d|2[0-3]):[0-5]\d|24:00)$/.test(time))
  ) {
    throw badAlert(`the hours are ${JSON.stringify(hours)}, but must be such as 22:00-07:00`)
  }
  const begins = parseDays(days)
  const { day, time } = localTimeOf(now, timeZone)
  if (from < to) return begins.includes(day) && time >= from && time < to
  return time >= from ? begins.includes(day) : time < to && begins.includes((day + 6) % 7)
}

function parseDays(days: string): readonly number[] {
  return days.split(',').flatMap((range) => {
    const ends = range.split('-').map((day) => weekdays.indexOf(day.trim().toLowerCase()))
    if (ends.length > 2 || ends.includes(-1)) {
      throw badAlert(`the days are ${JSON.stringify(days)}, but must be such as mon-fri or sat,sun`)
    }
    const [first = 0, last = first] = ends
    return Array.from({ length: ((last - first + 7) % 7) + 1 }, (_, i) => (first + i) % 7)
  })
}

function localTimeOf(
  now: number,
  timeZone: string,
): { readonly day: number; readonly time: string } {
  const fields = { weekday: 'short', hour: '2-digit', minute: '2-digit', hourCycle: 'h23' } as const
  try {
    const parts = new Intl.DateTimeFormat('en-US', { ...fields, timeZone }).formatToParts(now)
    const {
      weekday = '',
      hour,
      minute,
    } = Object.fromEntries(parts.map(({ type, value }) => [type, value]))
    return { day: weekdays.indexOf(weekday.toLowerCase()), time: `${hour}:${minute}` }
  } catch {
    throw badAlert(
      `the time zone is ${JSON.stringify(timeZone)}, but must be such as Asia/Shanghai`,
    )
  }
}
