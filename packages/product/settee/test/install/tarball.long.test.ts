/** Tests the tarball of `npm pack` in the root, installed in an empty folder. */
import assert from 'node:assert/strict'
import { execFileSync, fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, globSync, lstatSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { before, suite, test } from 'node:test'
import { until } from '@settee/test-support/until'
import { anyPorts } from '../process.ts'
import { initProject, projectFolder } from './initialized.ts'
import {
  assertDemoPasses,
  createScratch,
  importEach,
  installNode,
  listEntries,
  loadedProgram,
  Project,
  readJson,
  rollbackProgram,
  root,
  version,
} from './project.ts'

const scratch = createScratch()
const tarball = join(projectFolder, 'vendor', `settee-${version}.tgz`)
const project = new Project(join(scratch, 'app'))
const tsc = join(root, 'node_modules/typescript/bin/tsc')
const modules = join(project.folder, 'node_modules')
const entries = ['', '/testing', '/seata', '/table', ...listEntries().map((name) => `/${name}`)]
  .map((name) => `settee${name}`)
  // These entry points import optional peer dependencies.
  .filter((name) => !/^settee\/(observe\/opentelemetry|nestjs)/.test(name))

before(async () => {
  const { code, stderr } = await initProject()
  assert.equal(code, 0, stderr)
  project.write({ 'import-each.mjs': importEach })
  await project.run('npm', 'install', '--prefix=.', tarball)
})

test('the installation is under 60 MB, and has no Node, driver, tool or test', () => {
  const files = readdirSync(modules, { recursive: true, encoding: 'utf8' })
  const diskBytes = files.reduce(
    (sum, file) => sum + lstatSync(join(modules, file)).blocks * 512,
    0,
  )
  assert.ok(diskBytes < 60e6, `${diskBytes} bytes`)
  const unwanted = /^(node-(bin|linux|win|darwin)|pg$|mysql2$|typescript$|ox|@settee)/
  assert.deepEqual(
    readdirSync(modules).filter((name) => unwanted.test(name)),
    [],
  )
  assert.deepEqual(
    files.filter((file) => /^settee\/bundle\/\w+\/dist\/.*(\.test\.|\/test-)/.test(file)),
    [],
  )
  assert.ok(files.includes('settee/LICENSE'))
  assert.ok(files.includes('settee/bundle/THIRD-PARTY-LICENSES.md'))
})

test('it has the manual, the chart and the other files of deploy/, but no secrets', () => {
  const installed = join(modules, 'settee')
  const listed = execFileSync('git', ['ls-files', '-coz', '--exclude-standard', 'deploy', 'docs'], {
    cwd: root,
  })
  const expected = listed.toString().split('\0').slice(0, -1)
  assert.ok(expected.includes('deploy/helm/settee/Chart.yaml'))
  const files = globSync('{deploy,docs}/**/{*,.*}', { cwd: installed })
  const isFile = (path: string): boolean => lstatSync(join(installed, path)).isFile()
  assert.deepEqual(files.filter(isFile).toSorted(), expected.toSorted())
})

test('no relative link in its READMEs is dead', () => {
  for (const name of ['README.md', 'README.zh-CN.md']) {
    const text = readFileSync(join(modules, 'settee', name), 'utf8')
    const targets = Array.from(
      text.matchAll(/(?:\]\(|(?:src|href)=")(?!\w+:)([^)"#]+)/g),
      ([, path]) => path!,
    )
    assert.ok(targets.length > 5)
    assert.deepEqual(
      targets.filter((path) => !existsSync(join(modules, 'settee', path))),
      [],
    )
  }
})

test('an application runs its embedded control plane, with the console', async () => {
  project.write({
    'embedded.mjs': `
      import { createApp, transactions } from 'settee'
      const argv = ['--embedded.http.port=0', '--log.level=error']
      const app = await createApp({ name: 'shop', embedded: 'state' }).start({ argv })
      await transactions(app.context).run({ name: 'pay' }, async () => {})
      const page = await fetch(app.listeners.find(({ name }) => name === 'console').address)
      console.log((await page.text()).includes('<script'))
      await app.stop()`,
  })
  assert.equal((await project.run('node', 'embedded.mjs')).stdout, 'true\n')
})

test('settee demo --once kills processes and passes its audit', async () => {
  assert.deepEqual(await assertDemoPasses(project, '--purchases=150'), [
    'account',
    'server',
    'shipping',
  ])
})

test('settee demo serves the console until it is interrupted', async () => {
  const demo = project.start('node', 'node_modules/.bin/settee', 'demo', ...anyPorts)
  const output = await demo.waitFor(/Ctrl-C/)
  const url = /console: +(http:\S+)/.exec(output)![1]!
  try {
    assert.match(output, /kills: +none/)
    const script = /src="\.?(\/[^"]+\.js)"/.exec(await (await fetch(url)).text())![1]!
    assert.match((await fetch(url + script)).headers.get('content-type')!, /javascript/)
  } finally {
    demo.child.kill('SIGINT')
  }
  assert.equal((await demo.ended).code, 0)
  await assert.rejects(fetch(url))
})

test('a demo on a database whose driver is missing names the package', async () => {
  const { code, stderr } = await project.start('npx', 'settee', 'demo', '--db=postgres').ended
  assert.equal(code, 1)
  assert.match(stderr, /npm install pg\b/)
})

test('every entry point loads from ESM and from CommonJS, as one copy', async () => {
  assert.equal((await project.run('node', 'import-each.mjs', ...entries)).stdout, '{}\n')
  project.write({
    'require-each.cjs': `
      for (const name of process.argv.slice(2)) require(name)
      import('settee/kit').then((kit) => console.log(kit.currentContext === require('settee').currentContext))`,
  })
  assert.equal((await project.run('node', 'require-each.cjs', ...entries)).stdout, 'true\n')
})

test('AT mode rolls back through settee/at/sqlite', async () => {
  project.write({ 'rollback.mjs': rollbackProgram('settee/at/sqlite', 'settee/kit') })
  assert.equal((await project.run('node', 'rollback.mjs')).stdout, '70 true\n100\n')
})

test('a service starts from few files, without other packages or large parts of Node', async () => {
  project.write({ 'loaded.mjs': loadedProgram })
  const dev = project.start('node', 'node_modules/.bin/settee', 'dev', '--data=', ...anyPorts)
  try {
    const url = /console: +(http:\S+)/.exec(await dev.waitFor(/Ctrl-C/))![1]!
    const { stdout } = await project.run('node', 'loaded.mjs', `--url=${url}`)
    const { files, builtins } = JSON.parse(stdout) as { files: string[]; builtins: string[] }
    const others = files.filter((file) => !file.startsWith(join(modules, 'settee', 'bundle')))
    assert.deepEqual(others, [])
    assert.ok(files.length > 0 && files.length <= 20, files.join('\n'))
    const bytes = files.reduce((sum, file) => sum + lstatSync(file).size, 0)
    assert.ok(bytes < 1.4e6, `${bytes} bytes`)
    assert.ok(builtins.includes('NativeModule net'))
    const large = builtins.filter((name) => /undici| (tls|http2|sqlite)$/.test(name))
    assert.deepEqual(large, [])
  } finally {
    dev.child.kill('SIGINT')
    await dev.ended
  }
})

test('the files of worker threads and child processes are at their places', () => {
  const programs = [
    'journal/dist/snapshot-worker.js',
    'cluster/dist/server/journal/snapshot-worker.js',
    'observe/dist/store/store-worker.js',
    'mesh/dist/workers/proxy-worker.js',
    'wasm/dist/functions/function-worker.js',
    'settee/dist/dev/cleaner-process.js',
    'settee/dist/dev/report-imports-child.js',
  ]
  assert.deepEqual(
    programs.filter((path) => !existsSync(join(modules, 'settee', 'bundle', path))),
    [],
  )
})

test('every entry point has types, for ESM and CommonJS, without those of a driver', async () => {
  // The plugin for Fastify extends the types of Fastify.
  const typed = entries.filter((name) => name !== 'settee/http/fastify')
  const program = `${typed.map((name, index) => `export * as entry${index} from '${name}'`).join('\n')}
    import { at } from 'settee/at/postgres'
    // @ts-expect-error it takes a transaction client and a pool
    at()`
  const compilerOptions = {
    module: 'NodeNext',
    target: 'ESNext',
    strict: true,
    noEmit: true,
    types: ['node'],
    typeRoots: [join(root, 'node_modules/@types')],
  }
  project.write({
    'typed/a.mts': program,
    'typed/b.cts': program,
    'typed/tsconfig.json': { compilerOptions },
  })
  await project.run('node', tsc, '-p', 'typed')
})

test("an application's declarations name the types of Settee by the package", async () => {
  project.write({
    'declared.mts': `
      import * as s from 'settee'
      export const contract = s.defineContract('a.A', { get: s.method<{ id: string }, number>(), tell: s.oneway<string>() })
      export const paid = s.topic<{ id: string }>('paid')
      export const invoice = s.job<{ id: string }>('invoice')
      export const settings = s.defineSettings('shop', { sale: { type: 'boolean', default: false, summary: '' } })
      export const errors = s.defineErrors({ A_B: { retryable: false, summary: '' } })
      export const arrived = s.sagaEvent<string>('arrived')
      export const add = s.workflowRequest<string, number>('add')
      export const total = s.workflowQuery<void, number>('total')
      export const bank = s.defineLimit('bank', { concurrency: 1 })
      // @ts-expect-error The member is internal.
      export type Hidden = s.AppContext['meter']['remove']
      export const saga = s.defineSaga<{ id: string }>('x')
      export const app = s.createApp({ name: 'a' }).use(s.serve(contract, { get: () => 1, tell() {} }))
      export const use = (h: s.AppContext) => ({ tx: s.transactions(h), c: s.client(h, contract), p: s.producer(h), j: s.jobs(h) })`,
  })
  const flags = ['--declaration', '--emitDeclarationOnly', '--module', 'nodenext']
  const types = ['--types', 'node', '--typeRoots', join(root, 'node_modules/@types')]
  await project.run('node', tsc, 'declared.mts', ...flags, ...types)
  const declarations = readFileSync(join(project.folder, 'declared.d.mts'), 'utf8')
  assert.match(declarations, /contract: s\.Contract</)
  assert.doesNotMatch(declarations, /bundle/)
})

suite('on Node 20', () => {
  let old: Project
  let node: string
  before(async () => {
    node = await installNode(scratch, '20.20.2')
    old = new Project(project.folder, node)
  })

  test('importing any entry point fails and names the required version', async () => {
    const { stdout } = await old.run('node', 'import-each.mjs', ...entries)
    const message = 'Settee needs Node 26.10 or later, but this is Node 20.20.2.'
    assert.deepEqual(JSON.parse(stdout), Object.fromEntries(entries.map((name) => [name, message])))
  })

  test('without npm, the command prints what to install', async () => {
    const alone = new Project(project.folder, node)
    alone.env['PATH'] = scratch
    const { code, stderr } = await alone.start(node, 'node_modules/.bin/settee', 'version').ended
    assert.equal(code, 1)
    assert.match(
      stderr,
      /needs Node 26\.10 or later, but this is 20\.20\.2, and "npm install node-.* failed .*nodejs\.org\n$/,
    )
  })

  test('the command downloads Node once, reports the download, and passes on the exit code', async () => {
    const first = await old.run('npx', 'settee', 'version')
    assert.equal(first.stdout, `${version}\n`)
    assert.match(first.stderr, /fetching Node 26\.\S+ through npm[^]*using Node 26\./)
    const second = await old.start('npx', 'settee', 'no-such-command').ended
    assert.equal(second.code, 2)
    assert.doesNotMatch(second.stderr, /fetching/)
  })

  async function startDev() {
    const child = fork(join(modules, '.bin/settee'), ['dev', '--data=', ...anyPorts], {
      execPath: node,
      execArgv: [],
      env: old.env,
      stdio: 'ignore',
    })
    const [{ listeners }] = await once(child, 'message')
    const { address } = listeners.find(({ name }: { name: string }) => name === 'http')
    assert.ok((await fetch(`${address}/health`)).ok)
    return { child, address }
  }

  test('a server reports to its parent, and stops cleanly on SIGTERM', async () => {
    const { child, address } = await startDev()
    child.kill('SIGTERM')
    assert.deepEqual(await once(child, 'exit'), [0, null])
    await assert.rejects(fetch(address))
  })

  test('a server exits when the command that started it is killed', async () => {
    const dev = old.start('node', 'node_modules/.bin/settee', 'dev', '--data=', ...anyPorts)
    const url = /console: +(http:\S+)/.exec(await dev.waitFor(/Ctrl-C/))![1]!
    dev.child.kill('SIGKILL')
    await until(() =>
      fetch(url).then(
        () => false,
        () => true,
      ),
    )
  })

  test('init adds a Node to the project', async () => {
    await old.run('npx', 'settee', 'init', '../old-shop')
    const manifest = readJson(join(scratch, 'old-shop/package.json')) as {
      optionalDependencies: object
    }
    const tools = readJson(join(root, 'tools/package.json')) as typeof manifest
    assert.deepEqual(manifest.optionalDependencies, tools.optionalDependencies)
  })
})
