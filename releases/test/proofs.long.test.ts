/** Services of release 0.2.0 and of the working tree call each other with their own tokens. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkOut } from '../src/checkout.ts'
import {
  anyPorts,
  environmentWith,
  eventually,
  runSettee,
  startControlPlane,
} from '../src/processes.ts'
import { readReleaseCommits } from '../src/published.ts'
import { rootDirectory } from '../src/releases.ts'

test('callers and providers of 0.2.0 work until the old proofs are turned off', async () => {
  await using stack = new AsyncDisposableStack()
  const previous = stack.use(await checkOut(readReleaseCommits().get('0.2.0')!)).path
  const { url } = stack.use(await startControlPlane(['dev', '--data=', ...anyPorts]))
  const run = (...words: string[]) => runSettee(['access', ...words, '--url', url])
  const change = (...words: string[]) => run(...words, '--by=test')
  const start = async (root: string, name: string, otherName: string) => {
    const token = (await change('create-token', name)).trim()
    const env = environmentWith({ SETTEE_URL: url, SETTEE_TOKEN: token })
    const child = fork(join(root, 'releases/src/access/service-process.ts'), [name, otherName], {
      env,
      execArgv: [],
    })
    stack.defer(() => void child.kill('SIGKILL'))
    await once(child, 'message')
    const call = async () => (child.send('call'), (await once(child, 'message'))[0] as string)
    return { call }
  }
  const [old, current] = [
    await start(previous, 'old', 'current'),
    await start(rootDirectory, 'current', 'old'),
  ]
  const expectOutcomes = (...outcomes: string[]) =>
    eventually(async () =>
      assert.deepEqual(await Promise.all([old.call(), current.call()]), outcomes),
    )
  await expectOutcomes('old', 'current')
  await eventually(async () => {
    const needing = (await run('instances'))
      .split('\n')
      .filter((line) => line.includes('needs old'))
    assert.match(needing.join('\n'), /^ *old [^\n]*$/)
  })

  await assert.rejects(change('revoke-old-proofs'), /"old" are of release 0.2.0/)
  await change('revoke-old-proofs', '--force')
  await expectOutcomes('SETTEE_WIRE_BAD_PROOF', 'SETTEE_WIRE_BAD_PROOF')
  await change('restore-old-proofs')
  await expectOutcomes('old', 'current')
})
