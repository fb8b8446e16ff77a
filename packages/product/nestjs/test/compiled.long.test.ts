/**
 * Compiles a project with real decorators to CommonJS, with the options of `nest new`, and runs it.
 * The scenarios are the specs in `fixtures/project`.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { before, test, type TestContext } from 'node:test'
import { startTestEnvironment } from '@settee/server/internal/testing'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { onCleanUp, untilExit } from '@settee/test-support/owner'
import { startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'

const modules = join(import.meta.dirname, '../../../../node_modules')
const cwd = createTemporaryFolder(untilExit)
const conditions = '--conditions=@settee/source'
/** Without the variable by which a child would report to this test's runner. */
const env = { ...process.env, NODE_TEST_CONTEXT: undefined, XDG_STATE_HOME: cwd }

function run(...args: readonly string[]): string {
  const options = { cwd, env, encoding: 'utf8', timeout: 120_000 } as const
  const { status, stdout, stderr } = spawnSync(process.execPath, args, options)
  assert.equal(status, 0, stdout + stderr)
  return stdout
}

before(() => {
  cpSync(join(import.meta.dirname, 'fixtures', 'project'), cwd, { recursive: true })
  symlinkSync(modules, join(cwd, 'node_modules'))
  writeFileSync(join(cwd, 'package.json'), '{}')
  // The types are checked against the packed declarations, in settee's nestjs.long.test.ts.
  run(join(modules, 'typescript', 'bin', 'tsc'), '--noCheck', '--noResolve')
})

test('the specs pass as CommonJS, and leave nothing open', () => {
  assert.match(readFileSync(join(cwd, 'dist', 'main.js'), 'utf8'), /require\("settee\/nestjs"\)/)
  assert.match(run(conditions, '--test-reporter=tap', 'dist/all.spec.js'), /^# pass [1-9]/m)
})

/** Starts the application, and sends it a request whose transaction waits for a line on stdin. */
async function startPurchase(t: TestContext, variables: object, ...args: readonly string[]) {
  const { child } = startNode(t, ['dist/main.js', ...args], {
    cwd,
    stdio: 'pipe',
    env: { ...env, ...variables },
  })
  const [lines, log] = [child.stdout!, child.stderr!].map((input) => {
    const received: string[] = []
    createInterface({ input }).on('line', (line) => received.push(line))
    return received
  })
  const url = await until(() => lines![0])
  const answer = fetch(url).then((response) => response.text(), String)
  await until(() => lines!.includes('buying'))
  return { child, url, answer, lines: lines!, log: log!, closed: once(child, 'close') }
}

test('with shutdown hooks, SIGTERM lets a transaction commit before providers and the embedded control plane stop', async (t) => {
  const variables = { SETTEE_EMBEDDED: createTemporaryFolder(t), SETTEE_EMBEDDED_HTTP_PORT: '0' }
  const args = ['hooks', '--tls.cert', 'own.crt']
  const { child, url, answer, lines, log, closed } = await startPurchase(t, variables, ...args)
  child.kill('SIGTERM')
  await until(async () => (await fetch(`${url}/ping`)).status === 503)
  assert.deepEqual(lines.slice(1), ['buying'])
  child.stdin!.write('\n')
  assert.equal(await answer, 'committed')
  await closed
  assert.deepEqual(lines.slice(1), ['buying', 'destroyed', 'stopped'])
  assert.match(log.join('\n'), /Forgotten\.onOrder.* is not a provider/)
  assert.match(log.join('\n'), /ignores --tls\.cert on the command line; set SETTEE_TLS_CERT/)
})

test('without shutdown hooks, SIGTERM still ends the process', async (t) => {
  const { url, stop } = await startTestEnvironment()
  onCleanUp(t, stop)
  const { child, lines, closed } = await startPurchase(t, { SETTEE_URL: url })
  child.kill('SIGTERM')
  assert.deepEqual(await closed, [null, 'SIGTERM'])
  assert.deepEqual(lines.slice(1), ['buying'])
})
