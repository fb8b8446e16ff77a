/** `settee saga check` as a process, without a control plane. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import { runSettee } from './process.ts'

const machine = (name: string, states: string) =>
  `{ "Name": "${name}", "StartState": "a", "States": {\n  ${states} } }`
const files = {
  'outer.json': machine('outer', '"a": { "Type": "SubStateMachine", "StateMachineName": "inner" }'),
  'inner.json': machine('inner', '"a": { "Type": "Succeed" },\n  "b": { "Type": "Fail" }'),
  'script.json': machine('script', '"a": { "Type": "ScriptTask" }'),
  'compiled.mts': `export * from './middle.mjs'`,
  'middle.mts': `export * from './last'`,
  'last.ts': `export * from './my pay.mjs'`,
  'empty.mjs': 'export const nothing = null',
  'my pay.mts': `import { defineSaga } from '${import.meta.resolve('@settee/saga')}'
setInterval(() => {}, 1000)
export const pay = defineSaga<number>('pay')
  .step('give', { money: 'credit', run() {}, compensate() {} })
  .step('take', { money: 'debit', run() {}, compensate() {} })`,
}

async function check(...words: string[]) {
  const folder = createTemporaryFolder(untilExit)
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
  return await runSettee(['saga', 'check', ...words], { cwd: folder })
}

test('an error is printed with its position and a better order, and the exit code is 1', async () => {
  const { code, stdout } = await check('my pay.mts', 'compiled.mts', 'outer.json', 'inner.json')
  assert.deepEqual(stdout.trimEnd().split('\n'), [
    'my pay.mts:4:4: error: Step "give" credits before "take" has debited; money that is spent in between cannot be recovered. [credit-before-debit]',
    '  a better order: take → give',
    'inner.json:3:3: warning: State "b" is unreachable. [unreachable]',
    '3 sagas: 1 error, 1 warning',
  ])
  assert.equal(code, 1)
})

test('a warning fails only with --strict', async () => {
  assert.equal((await check('inner.json')).code, 0)
  const { code, stdout } = await check('--strict', 'inner.json', '--json')
  assert.match(stdout, /"rule": "unreachable"/)
  assert.equal(code, 1)
})

test('a file that cannot be checked is never reported as correct', async () => {
  const { code, stdout, stderr } = await check('script.json', 'empty.mjs', 'none.ts', 'outer.json')
  assert.match(
    stderr,
    / script.json:2:3: a: .*ScriptTask.*\n.*exports no saga\n.*cannot be imported.*check the compiled file\n.* "inner" /,
  )
  assert.deepEqual([code, stdout], [2, '0 sagas: 0 errors, 0 warnings; 4 files not checked\n'])
})
