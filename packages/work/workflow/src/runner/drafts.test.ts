import assert from 'node:assert/strict'
import { it } from 'node:test'
import { draftSleep } from './drafts.ts'

it('a sleep names what it got in place of a number', () => {
  assert.throws(() => draftSleep('3d' as never), /milliseconds, not the text "3d"/)
  assert.throws(() => draftSleep(new Date() as never), /sleepUntil/)
})
