/** Formats numbers, sizes, times and durations in the user's language. */
import type { Language, SharedKey, Translate } from './translate.ts'

export interface Format {
  /** `132 ms`, `1.3 s`, `2 min 5 s`, `3 h 12 min`, `2 d 4 h`: at most two units. */
  readonly duration: (durationMs: number) => string
  /** Like {@link Format.duration}, but in whole seconds, for values that count up or down live. */
  readonly countdown: (durationMs: number) => string
  /** Such as `12:01:07`. The date and the year are prepended if they differ from those of `now`. */
  readonly time: (at: number, now: number) => string
  /** Like {@link Format.time}, but with milliseconds, which show the order of events. */
  readonly instant: (at: number, now: number) => string
  /** `0`, `+132 ms`, `+10,020 ms`, `+2 min 5 s`: the time since an earlier instant. */
  readonly offset: (durationMs: number) => string
  readonly bytes: (sizeBytes: number) => string
  readonly count: (value: number) => string
  /** A rate per second. Rates below ten have one decimal place. */
  readonly rate: (perSecond: number) => string
}

const secondMs = 1_000
const minuteMs = 60 * secondMs
const hourMs = 60 * minuteMs
const dayMs = 24 * hourMs

export function createFormat(language: Language, t: Translate): Format {
  const locale = language === 'zh' ? 'zh-CN' : 'en-GB'
  const numberFormat = new Intl.NumberFormat(locale)
  const rateFormat = new Intl.NumberFormat(locale, { maximumFractionDigits: 1 })
  const timeOptions = {
    hour: '2-digit',
    minute: '2-digit',
    second: '2-digit',
    hourCycle: 'h23',
  } as const
  const dayFormat = new Intl.DateTimeFormat('en-CA')
  const timeFormat = new Intl.DateTimeFormat(locale, timeOptions)
  const dateOptions = { month: 'short', day: 'numeric', ...timeOptions } as const
  const dateTimeFormat = new Intl.DateTimeFormat(locale, dateOptions)
  const fullFormat = new Intl.DateTimeFormat(locale, { year: 'numeric', ...dateOptions })
  function time(at: number, now: number): string {
    if (new Date(at).getFullYear() !== new Date(now).getFullYear()) return fullFormat.format(at)
    return (dayFormat.format(at) === dayFormat.format(now) ? timeFormat : dateTimeFormat).format(at)
  }

  const duration = (durationMs: number): string => formatDuration(Math.max(durationMs, 0), t)
  return {
    duration,
    countdown: (durationMs) => duration(Math.ceil(Math.max(durationMs, 0) / secondMs) * secondMs),
    time,
    instant: (at, now) => `${time(at, now)}.${String(Math.floor(at) % 1000).padStart(3, '0')}`,
    offset(durationMs) {
      if (durationMs <= 0) return '0'
      // Below a minute, milliseconds are needed to show the order of events.
      if (durationMs >= minuteMs) return `+${duration(durationMs)}`
      return `+${t('unit.ms', { n: numberFormat.format(Math.round(durationMs)) })}`
    },
    bytes: (sizeBytes) => formatBytes(sizeBytes, rateFormat),
    count: (value) => numberFormat.format(value),
    rate: (perSecond) => (perSecond < 10 ? rateFormat : numberFormat).format(roundRate(perSecond)),
  }
}

function formatDuration(durationMs: number, t: Translate): string {
  if (durationMs === 0) return t('unit.s', { n: 0 })
  if (durationMs < secondMs) return t('unit.ms', { n: Math.max(1, Math.round(durationMs)) })
  if (durationMs < 10 * secondMs) return t('unit.s', { n: Math.floor(durationMs / 100) / 10 })
  if (durationMs < minuteMs) return t('unit.s', { n: Math.floor(durationMs / secondMs) })
  if (durationMs < hourMs)
    return formatTwoUnits(durationMs, [minuteMs, 'unit.min'], [secondMs, 'unit.s'])
  if (durationMs < dayMs)
    return formatTwoUnits(durationMs, [hourMs, 'unit.h'], [minuteMs, 'unit.min'])
  return formatTwoUnits(durationMs, [dayMs, 'unit.d'], [hourMs, 'unit.h'])

  function formatTwoUnits(
    totalMs: number,
    [bigMs, bigKey]: [number, SharedKey],
    [smallMs, smallKey]: [number, SharedKey],
  ): string {
    const bigText = t(bigKey, { n: Math.floor(totalMs / bigMs) })
    const smallCount = Math.floor((totalMs % bigMs) / smallMs)
    return smallCount === 0 ? bigText : `${bigText} ${t(smallKey, { n: smallCount })}`
  }
}

function formatBytes(sizeBytes: number, numberFormat: Intl.NumberFormat): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
  let unit = 0
  let size = sizeBytes
  while (size >= 1024 && unit < units.length - 1) {
    size /= 1024
    unit++
  }
  return `${numberFormat.format(size >= 10 ? Math.round(size) : size)} ${units[unit]}`
}

function roundRate(perSecond: number): number {
  return perSecond < 10 ? Math.round(perSecond * 10) / 10 : Math.round(perSecond)
}
