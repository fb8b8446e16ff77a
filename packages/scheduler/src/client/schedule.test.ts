import assert from 'node:assert/strict'
import { it } from 'node:test'
import { schedule } from './schedule.ts'

for (const [options, message] of [
  [{ cron: '0 25 * * *' }, /^schedule\('settle'\): .*hour/],
  [{ cron: '0 0 30 2 *' }, /never/],
  [{ cron: '0 2 * * sat', except: ['sat'] }, /never fire/],
  [{ cron: undefined }, /cron is undefined/],
  [{ cron: '0 2 * * *', timeZone: 'Asia/Shangai' }, /Asia\/Shanghai/],
  [{ cron: '0 2 * * *', timezone: 'UTC' }, /did you mean timeZone/],
  [{ cron: '0 2 * * *', fixedRateMs: 1000 }, /exclude each other/],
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
