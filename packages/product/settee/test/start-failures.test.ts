/** Each way in which the start of a real process fails gives one line with the remedy. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { after, describe, test } from 'node:test'

const taken = createServer().listen(0, '127.0.0.1')
await once(taken, 'listening')
after(() => taken.close())
const { port } = taken.address() as AddressInfo

const hang = '() => new Promise(() => {})'
const sigterm = `() => (process.kill(process.pid, 'SIGTERM'), new Promise(() => {}))`
const ownServer = `() => once(createServer().listen(${port}, '127.0.0.1'), 'listening')`

const cases = [
  [
    'a missing dependency',
    `one('web', { dependsOn: ['db'] })`,
    2,
    /"web" depends on "db".*add it with use\(\)/,
  ],
  [
    'a cycle',
    `[one('a', { dependsOn: ['b'] }), one('b', { dependsOn: ['a'] })]`,
    2,
    /"a" -> "b" -> "a"; remove one/,
  ],
  [
    'a module that hangs',
    `one('db', { startTimeoutMs: 50 }, ${hang})`,
    1,
    /"db" did not start within 50 ms; find out/,
  ],
  ['a port in use', `http({ port: ${port} })`, 1, /is in use by another program; .*--http\.port/],
  [
    "a port in use by a module's own server",
    `one('web', {}, ${ownServer})`,
    1,
    /is in use by another program; .*another port/,
  ],
  [
    'SIGTERM',
    `one('db', { dependsOn: [] }, ${sigterm})`,
    0,
    /SIGTERM: .*waited for module "db".*longer start timeout/,
  ],
  [
    'a failed readiness check',
    `readinessCheck({ name: 'db', check: () => false })`,
    1,
    /"db" failed.*more retries/,
  ],
] as const

describe('a start that fails', { concurrency: 2 }, () => {
  for (const [name, modules, exitCode, message] of cases) {
    test(`through ${name} prints one line, and stops what has started`, async () => {
      const script = `
        import { once } from 'node:events'
        import { createServer } from 'node:net'
        import { createApp, defineModule, defineResource, http, readinessCheck } from '${import.meta.resolve('@settee/boot')}'
        const one = (name, options, start) => defineModule({ name, summary: '', ...options, create: () => ({ start }) })
        const pool = defineResource({ name: 'pool', create: () => setInterval(() => {}, 1000), stop: () => console.log('released') })
        await createApp({ name: 'shop' }).use(pool).use(${modules}).run()`
      const args = ['--conditions=@settee/source', '--input-type=module', '--eval', script]
      const [code, stdout, stderr] = await new Promise<[unknown, string, string]>((resolve) =>
        execFile(process.execPath, args, (error, ...texts) =>
          resolve([error?.code ?? 0, ...texts]),
        ),
      )
      assert.match(stderr, /^shop: .*\n$/)
      assert.match(stderr, message)
      assert.deepEqual([code, stdout], [exitCode, 'released\n'])
    })
  }
})

test('SIGTERM lets a module without a time limit finish its start, and says so at once', async () => {
  const script = `
    import { setTimeout as sleep } from 'node:timers/promises'
    import { createApp, defineModule } from '${import.meta.resolve('@settee/boot')}'
    const start = () => (process.kill(process.pid, 'SIGTERM'), sleep(2300).then(() => console.error('migrated')))
    const create = () => ({ start, stop: async () => console.error('stopped') })
    await createApp({ name: 'shop' }).use(defineModule({ name: 'db', summary: '', create })).run()`
  const args = ['--conditions=@settee/source', '--input-type=module', '--eval', script]
  const stderr = await new Promise((resolve) =>
    execFile(process.execPath, args, (_error, _stdout, text) => resolve(text)),
  )
  assert.match(String(stderr), /^shop: SIGTERM: .*\nmigrated\nstopped\n$/)
})

test('a module without a time limit that hangs gets one warning with the remedy', async () => {
  const script = `
    import { createApp, defineModule } from '${import.meta.resolve('@settee/boot')}'
    const warned = Promise.withResolvers()
    const log = { component: () => ({ warn: warned.resolve }) }
    const create = () => ({ log, start: () => warned.promise.then(console.log) })
    await (await createApp({ name: 'shop' }).use(defineModule({ name: 'db', summary: '', create })).start()).stop()`
  const args = ['--conditions=@settee/source', '--input-type=module', '--eval', script]
  const stdout = await new Promise((resolve) =>
    execFile(process.execPath, args, (_, text) => resolve(text)),
  )
  assert.match(String(stdout), /^module "db" is still starting .*--start-limit.*\n$/)
})
