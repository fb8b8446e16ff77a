import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { createManualClock } from '../time/clock.ts'
import { createProcessWarning } from './process-warning.ts'

type Warning = Error & { readonly detail?: string }

/** Collects the process warnings with one name. Node emits them one tick after the call. */
function listen(t: TestContext, type: string): () => Promise<readonly Warning[]> {
  const seen: Warning[] = []
  const onWarning = (warning: Warning): void => {
    if (warning.name === type) seen.push(warning)
  }
  process.on('warning', onWarning)
  t.after(() => process.off('warning', onWarning))
  return async () => {
    await new Promise(setImmediate)
    return seen.splice(0)
  }
}

test('a warning has the message, and its cause as the detail', async (t) => {
  const warnings = listen(t, 'TestWarning')
  const cause = Object.assign(new Error('duplicate key'), { query: 'INSERT' })
  createProcessWarning('TestWarning')(new Error('book failed', { cause }))
  const [warning] = await warnings()
  assert.equal(warning?.message, 'book failed')
  assert.match(warning.detail ?? '', /duplicate key[^]*query: 'INSERT'[^]*process-warning\.test/)
})

test('a burst is limited to ten warnings per second, and the omitted count follows', async (t) => {
  const warnings = listen(t, 'TestStorm')
  const clock = createManualClock()
  const warn = createProcessWarning('TestStorm', clock)
  for (let i = 0; i < 500; i++) warn(`failure ${i}`)
  assert.equal((await warnings()).length, 10)
  clock.advance(1000)
  for (let i = 0; i < 2; i++) warn('again')
  assert.deepEqual(
    (await warnings()).map(({ message }) => message),
    ['again (490 earlier warnings were omitted)', 'again'],
  )
})
