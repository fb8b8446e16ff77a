import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { createTemporaryFolder } from './folder.ts'
import { interruptAtEachStep, runUntilStep } from './interruption.ts'

test('a program is killed at each change of a file, around each request, and at its exit', async (t) => {
  const server = createServer((socket) => socket.on('error', () => {}).resume())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  const { port } = server.address() as AddressInfo
  const program = `import { rename, writeFile } from 'node:fs/promises'
    import { connect } from 'node:net'
    await writeFile('a', 'text')
    await rename('a', 'b')
    connect(${port}, '127.0.0.1').end('request')`
  const states: string[] = []
  const steps = await interruptAtEachStep({
    prepare: (owner) => createTemporaryFolder(owner),
    interrupt: (cwd, step, owner) =>
      runUntilStep(owner, step, ['--input-type=module', '-e', program], { cwd }),
    async check(dir) {
      const files = readdirSync(dir).map(
        (name) => `${name}=${readFileSync(join(dir, name), 'utf8')}`,
      )
      states.push(files.join())
    },
  })
  assert.deepEqual(
    steps.map((step, i) => [step, states[i]]),
    [
      ['before writeFile a', ''],
      ['during writeFile a', 'a='],
      ['before rename a', 'a=text'],
      [`before sending to ${port}`, 'b=text'],
      [`after sending to ${port}`, 'b=text'],
      ['before the exit', 'b=text'],
    ],
  )
})
