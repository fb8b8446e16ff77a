import assert from 'node:assert/strict'
import { it } from 'node:test'
import { drive, nothing } from '../../test/support/driven-workflow.ts'

/** With the number of microtasks that release 0.3.0 takes for a result and for an error. */
const forms: [(one: Promise<unknown>) => Promise<unknown>, string][] = [
  [(one) => one, '0,0'],
  [(one) => one.then(nothing), '2,2'],
  [(one) => one.catch(nothing), '2,2'],
  [(one) => one.finally(nothing), '3,3'],
  [(one) => one.finally(undefined), '2,2'],
  [(one) => one.finally(() => one).then(nothing), '5,5'],
  [(one) => one.then(() => one), '4,2'],
  [(one) => Promise.all([one, Promise.resolve()]).then(nothing), '2,2'],
  [(one) => Promise.any([one, one.then(nothing)]), '1,3'],
  [
    (one) => Promise.race([Promise.allSettled([one, one]), new Promise(nothing)]).finally(nothing),
    '5,5',
  ],
  [(one) => new Promise((resolve, reject) => void one.then(resolve, reject)), '1,1'],
  [async (one) => one, '2,2'],
  // oxlint-disable-next-line unicorn/no-await-in-promise-methods -- The test counts this await.
  [async (one) => Promise.all([Promise.resolve(await one), one]), '3,1'],
]

it('branches continue in the order of release 0.3.0, on which the keys in its histories depend', async () => {
  for (const [form, expected] of forms) {
    const counts = []
    for (const status of ['succeeded', 'failed'] as const) {
      let count = 0
      const run = await drive(async (flow) => {
        const step = flow.step('charge', nothing)
        const state = { hasEnded: false }
        void Promise.allSettled([form(step), Promise.resolve()]).then(() => (state.hasEnded = true))
        await Promise.allSettled([step, Promise.resolve()])
        for (count = 0; !state.hasEnded; count++) await Promise.resolve()
      })
      await run.end('charge#1', status)
      counts.push(count)
    }
    assert.equal(counts.join(), expected, String(form))
  }
})
