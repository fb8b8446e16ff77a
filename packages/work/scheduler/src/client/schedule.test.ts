import assert from 'node:assert/strict'
import { it } from 'node:test'
import { describeAmbiguity } from '../time/cron-warning.ts'
import { schedule } from './schedule.ts'

for (const [options, message] of [
  [{ cron: '0 25 * * *' }, /^schedule\('settle'\): .*hour/],
  [{ cron: '0 0 30 2 *' }, /never/],
  [{ cron: '0 2 * * sat', except: ['sat'] }, /never fire/],
  [{ cron: undefined }, /cron is undefined/],
  [{ cron: '0 2 * * *', timeZone: 'Asia/Shangai' }, /Asia\/Shanghai/],
  [{ cron: '0 2 * * *', timezone: 'UTC' }, /did you mean timeZone/],
  [{ cron: '0 2 * * *', fixedRateMs: 1000 }, /cannot be combined/],
  [{ at: '2027-01-01 08:00' }, /with its offset/],
  ['0 2 * * *', /write schedule\('settle', \{ cron/],
] as const) {
  it(`${JSON.stringify(options)} is refused where it is written`, () => {
    assert.throws(() => schedule('settle', options as never, () => {}), {
      code: 'SETTEE_JOB_BAD_OPTION',
      message,
    })
  })
}

it('a handler is a function or the result of fromContext()', () => {
  assert.throws(() => schedule('settle', {}, { create: () => () => {} } as never), {
    code: 'SETTEE_JOB_BAD_OPTION',
    message: 'the handler must be a function, or the result of fromContext()',
  })
})

it('a cron expression whose days differ in Spring is explained, and no other', () => {
  for (const [expression, days] of Object.entries({
    '0 0 9 ? * 1-5': 'SUN, MON, TUE, WED, THU',
    '0 0 9 ? * MON,6 2030': 'MON, FRI',
    '0 0 9 ? * MON-5': 'MON, TUE, WED, THU',
    '0 0 9 ? * 6L': 'FRI',
    '0 0 9 ? * 6#3': 'FRI',
    '0 0 9 ? * L': 'SAT',
    '0 0 9 ? * */2': 'SUN, TUE, THU, SAT',
    '0 0 9 * * MON/2': 'MON, WED, FRI',
    '0 0 9 ? * 1-7': undefined,
    '0 0 9 ? * FRI#3': undefined,
    '0 0 9 ? * MON-FRI': undefined,
    '0 0 9 1 * ?': undefined,
    '0 9 * * 1-5': undefined,
    '': undefined,
  })) {
    assert.equal(describeAmbiguity(expression)?.match(/fires on (.*?):/)![1], days, expression)
  }
})
