import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'

test('an application lists its options with --help, as its errors promise', async () => {
  const app = JSON.stringify(import.meta.resolve('./app.ts'))
  const script = `const { createApp } = await import(${app}); await createApp({ name: 'a' }).run()`
  const flags = ['--conditions=@settee/source', '--input-type=module', '--eval', script]
  const args = [...flags, '--', 'main.ts', '--help']
  const { stdout } = await promisify(execFile)(process.execPath, args)
  assert.match(stdout, /^Options of a:\n {2}--url URLS [^]*--stop-limit /)
})

test('run() has a folder of the user, and start() has none', async () => {
  const script = `
    const { createApp, defineModule } = await import(${JSON.stringify(import.meta.resolve('./index.ts'))})
    const create = ({ userDir }) => (console.log(String(userDir)), process.emit('SIGTERM'), {})
    const app = createApp({ name: 'a' }).use(defineModule({ name: 'b', summary: '', create }))
    await app.start({ env: process.env })
    await app.run()`
  const args = ['--conditions=@settee/source', '--input-type=module', '--eval', script]
  const { stdout } = await promisify(execFile)(process.execPath, args, { env: { HOME: '/ada' } })
  assert.deepEqual(stdout.split('\n', 2), ['null', '/ada/.local/state/settee'])
})

test('state that needs a person ends a process with 3, at its start and later', async () => {
  for (const fail of ['throw error', 'house.fail(error)']) {
    const script = `
      const { createApp, defineModule } = await import(${JSON.stringify(import.meta.resolve('./index.ts'))})
      const { bootError } = await import(${JSON.stringify(import.meta.resolve('./errors.ts'))})
      const error = bootError('SETTEE_BOOT_FORGOTTEN_STATE', 'look at it')
      const create = (house) => ({ async start() { ${fail} } })
      await createApp({ name: 'a' }).use(defineModule({ name: 'b', summary: '', create })).run()`
    const args = ['--conditions=@settee/source', '--input-type=module', '--eval', script]
    await assert.rejects(promisify(execFile)(process.execPath, args), {
      code: 3,
      stderr: /look at it/,
    })
  }
})
