/** Tests the command and the library without any database driver installed. */
import assert from 'node:assert/strict'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import { anyPorts, runSettee, start, startSettee } from './process.ts'

const folder = createTemporaryFolder(untilExit)
const root = new URL('../../../../', import.meta.url)
const preload = new URL('interop/drivers/use-drivers.ts', root).href
// Drivers are resolved from the empty folder, where Node finds none.
const env = { ...process.env, NODE_OPTIONS: `--import=${preload}`, DRIVER_RELEASES: folder }
const options = { env, cwd: folder }
const data = '--data=node'

test('every entry point loads', async () => {
  const names = globSync('packages/*/*/package.json', { cwd: root }).flatMap((path) => {
    const { name, exports = {} } = JSON.parse(readFileSync(new URL(path, root), 'utf8')) as {
      name: string
      exports?: Record<string, { default?: string }>
    }
    // The other entry points are sources that the console bundles.
    const compiled = Object.entries(exports).filter(([, to]) => to.default?.startsWith('./dist/'))
    return compiled.map(([key]) => name + key.slice(1))
  })
  assert.ok(names.includes('@settee/cluster/internal/module') && names.includes('@settee/xa/mysql'))
  const source = `for (const name of ${JSON.stringify(names)}) await import(name)
    await import('pg').catch(({ code }) => console.log(code))`
  const args = ['--conditions=@settee/source', '--input-type=module', '--eval', source]
  const { code, stdout, stderr } = await start(process.execPath, args, { env, cwd: root }).ended
  assert.deepEqual([code, stdout], [0, 'ERR_MODULE_NOT_FOUND\n'], stderr)
})

test('a control plane on files starts', async () => {
  const running = startSettee(['server', '--data=files', ...anyPorts], options)
  await running.waitFor(/http:\/\/127\.0\.0\.1:\d+/).finally(() => running.child.kill('SIGTERM'))
  assert.equal((await running.ended).code, 0)
})

const rules = join(folder, 'rules.json')
writeFileSync(rules, JSON.stringify({ name: 'shop', shards: ['a'], tables: {} }))
const [postgres, mysql] = ['postgres://u@127.0.0.1:1/d', 'mysql://u@127.0.0.1:1/d']

for (const [driver, ...args] of [
  ['pg', 'server', data, `--journal=${postgres}`, ...anyPorts],
  ['mysql2', 'server', data, `--journal=${mysql}`, ...anyPorts],
  ['pg', 'backup', 'out.backup', '--offline', `--journal=${postgres}`],
  ['pg', 'tx', 'check', postgres],
  ['pg', 'dbproxy', `--rules=${rules}`, `--shards=a=${postgres}`, '--users=app=sesame'],
  ['mysql2', 'job', 'import', mysql, '--time-zone=UTC', '--by=ada'],
] as const) {
  test(`settee ${args[0]} prints one line that asks to install ${driver}`, async () => {
    const { code, stderr } = await runSettee(args, options)
    assert.notEqual(code, 0)
    assert.match(stderr, new RegExp(`^[^\\n]*npm install ${driver}\\b[^\\n]*\\n$`))
  })
}
