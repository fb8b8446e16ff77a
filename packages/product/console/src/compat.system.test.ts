import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { buildConsole, consoleDir, consoleErrors } from '@settee/console'

test('buildConsole leaves a built site, and reports no progress when it is current', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {})
  await buildConsole(() => {})
  assert.match(await readFile(join(consoleDir, 'index.html'), 'utf8'), /assets\/.+\.js/)
  await buildConsole((sentence) => assert.fail(sentence))
  assert.equal(mock.callCount(), 1)
  assert.match(String(mock.calls[0]!.arguments[0]), /^buildConsole.*use consoleDir/)
})

test('a build that is aborted fails with the code of consoleErrors', async (t) => {
  t.mock.method(process, 'emitWarning', () => {})
  const [code] = Object.keys(consoleErrors)
  assert.equal(code, 'SETTEE_CONSOLE_BUILD_FAILED')
  await assert.rejects(
    buildConsole(() => {}, AbortSignal.abort()),
    { code },
  )
})
