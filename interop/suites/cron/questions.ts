/**
 * The queries for all engines: random expressions in zones without clock changes, simple ones
 * around them.
 */
import * as fc from 'fast-check'
import { clockChanges } from '../../../packages/work/scheduler/test/support/time/timing.ts'
import type { Question } from './engines.ts'

type Words = fc.Arbitrary<string>

const any = fc.constant('*')

function numberFrom(min: number, max: number): Words {
  return fc.integer({ min, max }).map(String)
}

function joined(separator: string, ...parts: Words[]): Words {
  return fc.tuple(...parts).map((words) => words.join(separator))
}

function fieldOf(min: number, max: number, mayWrap: boolean): Words {
  const value = numberFrom(min, max)
  const step = numberFrom(1, Math.min(max, 15))
  const ends = fc.uniqueArray(fc.integer({ min, max }), { minLength: 2, maxLength: 2 })
  const range = ends.map((both) => (mayWrap ? both : both.toSorted((a, b) => a - b)).join('-'))
  const stepped = joined('/', fc.oneof(any, range, ...(mayWrap ? [value] : [])), step)
  // Without overlaps, which cron-parser refuses; the last weekday is the first again.
  const list = fc
    .uniqueArray(fc.integer({ min, max: max - 1 }), { minLength: 3, maxLength: 3 })
    .map((three) => three.toSorted((a, b) => a - b))
    .map(([low, middle, high]) => `${high},${low}-${middle}`)
  return fc.oneof(any, value, range, stepped, list)
}

function expressionsOf(isQuartz: boolean): Words {
  const weekday = numberFrom(1, 7)
  const lastDays = isQuartz ? ['L', 'LW', 'L-3', 'L-2W', '1W', '15W', '30W', '31W'] : ['L']
  const dates = fc.oneof(fieldOf(1, 31, isQuartz), fc.constantFrom(...lastDays))
  const weekdays = fc.oneof(
    { weight: 3, arbitrary: fieldOf(isQuartz ? 1 : 0, 7, isQuartz) },
    fc.constantFrom('MON-FRI', 'sat,sun', 'MON-FRI/2', ...(isQuartz ? ['L', 'FRI-MON'] : [])),
    joined('#', weekday, numberFrom(1, 5)),
    weekday.map((day) => `${day}L`),
  )
  const months = fc.oneof(any, fieldOf(1, 12, isQuartz), fc.constantFrom('FEB', 'mar-oct'))
  const open = isQuartz ? fc.constant('?') : any
  const days = fc.oneof(
    joined(' ', dates, months, open),
    joined(' ', open, months, weekdays),
    ...(isQuartz ? [] : [joined(' ', dates, months, weekdays)]),
  )
  const five = joined(' ', fieldOf(0, 59, isQuartz), fieldOf(0, 23, isQuartz), days)
  const six = joined(' ', fieldOf(0, 59, true), five)
  return isQuartz ? fc.oneof(six, joined(' ', six, fieldOf(2026, 2040, false))) : five
}

export function drawQuestions(isQuartz: boolean, count: number): Promise<Question[]> {
  const questions = fc.record({
    cron: expressionsOf(isQuartz),
    timeZone: fc.constantFrom('UTC', 'Asia/Shanghai', 'Asia/Kathmandu'),
    after: fc.integer({ min: 1_770_000_000, max: 1_900_000_000 }).map((second) => second * 1000),
  })
  return fc.sample(fc.noBias(questions), { seed: 1, numRuns: count })
}

export function askAroundChanges(isQuartz: boolean): Question[] {
  const times = ['0 0', '30 1', '15 2', '0 3', '0 9', '30 23', '0 */2', '30 *', '*/20 *']
  return clockChanges.flatMap(([timeZone, change]) =>
    times.flatMap((time) =>
      [-300, -50, -5, 5, 50, 300].map((minutes) => ({
        cron: isQuartz ? `0 ${time} * * ?` : `${time} * * *`,
        timeZone,
        after: Date.parse(change) + minutes * 60_000,
      })),
    ),
  )
}
