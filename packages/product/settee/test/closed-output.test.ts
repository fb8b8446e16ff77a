import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { anyPorts, startSettee } from './process.ts'

test('a command whose output pipe is closed exits without an error', async () => {
  const run = startSettee(['help'])
  run.child.stdout!.destroy()
  assert.deepEqual(await run.ended, { code: 0, stdout: '', stderr: '' })
})

test('a server whose output has no reader keeps serving', async (t) => {
  const run = startSettee(['dev', '--data=', ...anyPorts], {
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  })
  t.after(() => run.child.kill('SIGKILL'))
  run.child.stdout!.destroy()
  run.child.stderr!.destroy()
  const [{ listeners }] = await once(run.child, 'message')
  const { address } = listeners.find(({ name }: { name: string }) => name === 'http')
  assert.ok((await fetch(`${address}/health`)).ok)
  run.child.kill('SIGTERM')
  assert.equal((await run.ended).code, 0)
})
