import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseSetting } from '@settee/kit/internal'
import { topLevelSettings } from './partitions/settings.ts'

test('a number out of range is refused with its limit', () => {
  const parse = (text: string) => () =>
    parseSetting('--partitions', topLevelSettings.partitions, text)
  assert.throws(parse('65'), { message: '--partitions: must be at most 64, not 65' })
  assert.throws(parse('0'), { message: '--partitions: must be at least 1, not 0' })
})
