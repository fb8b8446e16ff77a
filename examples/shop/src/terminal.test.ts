import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createProgressLine } from './terminal.ts'

test('a log repeats the status during a long wait, and gets deferred lines only on request', (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const lines: string[] = []
  const write = (text: string) => lines.push(text.replace(/^ *\d+ s/, '').trim())
  const progress = createProgressLine({ write } as unknown as NodeJS.WriteStream)
  progress.update('buying')
  progress.defer('a warning')
  progress.update('waiting')
  t.mock.timers.tick(4000)
  assert.deepEqual(lines.splice(0), ['buying', 'waiting', 'waiting'])
  progress.update('auditing')
  progress.end()
  t.mock.timers.tick(4000)
  progress.printDeferred()
  assert.deepEqual(lines, ['auditing', 'a warning'])
})
