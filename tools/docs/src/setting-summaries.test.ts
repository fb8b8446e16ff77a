import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createControlPlane } from '@settee/server'
import { settingMessages } from '../../../packages/config/web/setting-summaries.ts'
import { createFullApplication } from './reference/settings.ts'

test('the console has a Chinese description of each dynamic setting of Settee, and of no other', () => {
  const settings = { ...createControlPlane().settings, ...createFullApplication().settings }
  const shownKeys = Object.keys(settings).filter((key) => settings[key]!.isDynamic === true)
  const translatedKeys = Object.keys(settingMessages.zh).flatMap(
    (key) => /^setting\.(.+\..+)/.exec(key)?.[1] ?? [],
  )
  assert.deepEqual(
    translatedKeys.toSorted(),
    shownKeys.toSorted(),
    'update packages/config/web/setting-summaries.ts',
  )
})
