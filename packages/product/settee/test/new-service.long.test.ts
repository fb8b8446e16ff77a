/**
 * Shows, in a copy of the whole repository, that a new service needs one folder and an entry in the
 * list of modules, and then has settings, state, an API, events, commands and a console page.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
} from 'node:fs'
import { join } from 'node:path'
import { before, test, type TestContext } from 'node:test'
import { ask, follow } from '@settee/boot/internal/testing'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import manifest from '../package.json' with { type: 'json' }
import { anyPorts, start, type Ended, type Running } from './process.ts'

const origin = join(import.meta.dirname, '../../../..')
const copy = createTemporaryFolder(untilExit)

before(async () => {
  for (const path of listFiles(origin)) cpSync(join(origin, path), join(copy, path))
  execFileSync('git', ['init', '--quiet'], { cwd: copy })
  linkModules()
  // In a checkout, `npm ci` has done this.
  await runScript('scripts/pack/entry-files.ts')
})

/** Files that git tracks or would track. */
function listFiles(root: string): readonly string[] {
  const args = ['-c', 'safe.directory=*', 'ls-files', '-z', '-co', '--exclude-standard']
  const paths = execFileSync('git', args, { cwd: root, encoding: 'utf8' }).split('\0')
  return paths.filter((path) => path !== '' && existsSync(join(root, path)))
}

/** Workspace packages resolve to the copy; other packages resolve to the original installation. */
function linkModules(): void {
  const installed = join(origin, 'node_modules')
  const modules = join(copy, 'node_modules')
  mkdirSync(modules)
  for (const name of readdirSync(installed)) {
    const isOwn = name === '@settee' || name === 'settee'
    if (!isOwn) symlinkSync(join(installed, name), join(modules, name))
    else
      cpSync(join(installed, name), join(modules, name), {
        recursive: true,
        verbatimSymlinks: true,
      })
  }
}

function startScript(script: string, ...args: readonly string[]): Running {
  const all = ['--conditions=@settee/source', join(copy, script), ...args]
  return start(process.execPath, all, { cwd: copy })
}

async function runScript(script: string, ...args: readonly string[]): Promise<Ended> {
  const ended = await startScript(script, ...args).ended
  assert.equal(ended.code, 0, ended.stdout + ended.stderr)
  return ended
}

function readLines(): ReadonlyMap<string, readonly string[]> {
  const read = (path: string): readonly string[] =>
    readFileSync(join(copy, path), 'latin1').split('\n')
  return new Map(listFiles(copy).map((path) => [path, read(path)]))
}

test('npm run new creates one folder, and elsewhere changes only the list of modules and generated files', async () => {
  const earlier = readLines()
  await runScript('scripts/new.ts', 'mailer')
  const added: Record<string, readonly string[]> = {}
  for (const [path, lines] of readLines()) {
    const old = earlier.get(path)
    const isExpected = /^(packages\/work\/mailer|docs\/reference)\//.test(path)
    if (isExpected || old?.join('\n') === lines.join('\n')) continue
    added[path] = lines.filter((line) => old?.includes(line) !== true)
  }
  const { 'package-lock.json': locked = [], ...others } = added
  assert.deepEqual(others, {
    'packages/product/server/package.json': [`    "@settee/mailer": "${manifest.version}",`],
    'packages/product/server/src/control-plane.ts': [
      "import { mailer } from '@settee/mailer/internal/module'",
      '  mailer,',
    ],
  })
  assert.deepEqual(readdirSync(join(copy, 'packages/work/mailer/src')).toSorted(), [
    'admin',
    'api.ts',
    'cli.ts',
    'client',
    'core',
    'errors.ts',
    'internal.ts',
    'metrics.ts',
    'module.test.ts',
    'module.ts',
    'server',
  ])
  assert.ok(locked.length > 0 && locked.every((line) => line.includes('mailer')), locked.join('\n'))
})

/** Starts the control plane of the copy and returns its address. */
async function startDev(t: TestContext, data: string): Promise<{ dev: Running; url: string }> {
  const flags = [...anyPorts, `--data=${data}`, '--mailer.word=Ahoy']
  const dev = startScript('packages/product/settee/bin/settee.js', 'dev', ...flags)
  t.after(() => dev.child.kill('SIGKILL'))
  return { dev, url: /console: (http:\S+)/.exec(await dev.waitFor(/Ctrl-C/))![1]! }
}

test('it has settings, an API, events, commands, and state that survives a restart', async (t) => {
  const data = join(copy, '.settee')
  const path = '/api/v1/mailer/greetings'
  const first = await startDev(t, data)
  const events = await follow(first.url, path.replace('/api/v1', ''))
  t.after(() => events.close())
  const settee = 'packages/product/settee/bin/settee.js'
  const { stdout } = await runScript(settee, 'mailer', 'greet', 'Ada', '--url', first.url)
  assert.equal(stdout.trim(), 'Ahoy, Ada')
  const listed = await runScript(settee, 'mailer', 'list', '--url', first.url)
  assert.match(
    listed.stdout,
    /^ {2}user +greetings\n.*\n {2}Ada +1\n$/,
    'the columns of its cli.ts',
  )
  assert.match((await runScript(settee, '--help')).stdout, /^ {2}Other +mailer$/m)
  assert.match((await runScript(settee, 'mailer', '--help')).stdout, /^Greets /m)
  await events.until<readonly object[]>('/mailer/greetings', ([greeting]) => greeting !== undefined)
  first.dev.child.kill('SIGTERM')
  await first.dev.ended

  const { url } = await startDev(t, data)
  assert.deepEqual((await ask(url, path)).json(), [{ name: 'Ada', count: 1 }])
})

test('its page is in the console', async () => {
  await runScript('packages/product/console/src/build-site.ts')
  const scripts = globSync('packages/product/console/dist/site/**/*.js', { cwd: copy })
  const texts = scripts.map((path) => readFileSync(join(copy, path), 'utf8'))
  assert.equal(texts.filter((text) => text.includes('One more greeting is counted')).length, 1)
})

test('its own test passes, and so do all checks', async () => {
  const { stdout } = await runScript('scripts/test.ts', 'packages/work/mailer/')
  assert.match(stdout, /\n1 passed, 0 failed\n/)
  await runScript('scripts/check.ts', 'packages/work/mailer', 'packages/product/server')
})
