import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentMeter, type Meter } from '@settee/kit/internal'
import { SeriesSlots } from './series-slots.ts'

test('removed and retired names give their series to names in use', () => {
  const series = new Set<string>()
  const meter: Meter = {
    ...silentMeter,
    gauge: (name) => series.add(name),
    remove: (name) => series.delete(name),
  }
  const slots = new SeriesSlots(meter, 2)
  const assign = (names: string, retired = ''): string => {
    const entries = Array.from(names, (name) => {
      const measure = (own: Meter) => own.gauge(name, { summary: '' }, () => 0)
      return [name, { isRetired: retired.includes(name), measure }] as const
    })
    return `${slots.assign(new Map(entries))} ${[...series].join('')}`
  }
  assert.deepEqual(
    [assign('abc'), assign('bc'), assign('bcd', 'bd'), assign('bcd', 'b'), assign('bcd', 'b')],
    ['1 ab', '0 bc', '1 bc', '1 cd', '1 cd'],
  )
})
