/** `settee dev` in a project that lists services. */
import assert from 'node:assert/strict'
import { existsSync, renameSync, rmSync } from 'node:fs'
import { after, before, describe, test, type TestContext } from 'node:test'
import { until } from '@settee/test-support/until'
import { flagsOf, TestAuthority } from './support/authority.ts'
import { DevProject, isRunning } from './support/dev-project.ts'

const ready = `process.send({ kind: 'ready' }); setInterval(() => {}, 1000);`
const printValue = (specifier: string): string =>
  `import { value } from '${specifier}'; console.log('value', value); ${ready}`
const exportValue = (value: unknown): string => `export const value = ${JSON.stringify(value)}`
/** Starts a grandchild that ignores SIGTERM, and prints both process ids. */
const stubbornFamily = `
  import { fork } from 'node:child_process'
  process.on('SIGTERM', () => {})
  setInterval(() => {}, 1000)
  if (process.argv[2] === 'child') process.send('up')
  else {
    const child = fork(import.meta.filename, ['child'])
    child.on('message', () => console.log('pids', process.pid, child.pid))
  }`

function createProject(t: TestContext, services: object, files = {}): DevProject {
  const project = new DevProject(services, files)
  t.after(() => project.close())
  return project
}

async function waitForPids(project: DevProject, name: string, count = 1): Promise<number[]> {
  return (await project.waitFor(name, /^pids (\d+) (\d+)/, count)).slice(1).map(Number)
}

describe('a change of a file', () => {
  let project: DevProject
  before(() => {
    project = new DevProject(
      {
        a: 'a.js',
        b: 'b.cjs',
        broken: 'broken.js',
        late: 'late.js',
        slow: 'slow.js',
        port: { command: ['sh', '-c', 'node port.js; true'], watch: ['port.js'] },
        built: { main: 'out.js', build: ['cp', 'source/in.js', 'out.js'], watch: ['source'] },
        family: { main: 'family.js', stopTimeoutMs: 50 },
        loop: { command: ['sh', '-c', 'echo $$ > logs/pid'], watch: ['logs'] },
        absent: { command: ['npm run api'] },
      },
      {
        'a.js': `import './shared.cjs'; ${printValue('./only-a.js')}`,
        'only-a.js': exportValue(1),
        'b.cjs': `console.log('shared', require('./shared.cjs')); ${ready}`,
        'shared.cjs': 'module.exports = 1',
        'broken.js': printValue('./syntax.js'),
        'syntax.js': 'export const = 1',
        'slow.js': `import { value } from './slow-value.js'; console.log('value', value)
          process.on('SIGTERM', () => console.log('draining'))
          const { existsSync, rmSync } = await import('node:fs')
          setInterval(() => existsSync('drained') && process.exit(rmSync('drained')), 5)
          console.log('listening')`,
        'slow-value.js': exportValue(1),
        'port.js': listenOn(0),
        'source/in.js': `console.log('built 1'); ${ready}`,
        'family.js': stubbornFamily,
        'logs/pid': '',
      },
    )
    project.start()
  })
  after(() => project.close())

  /** Keeps its port for a while after SIGTERM, when the shell that started it has already exited. */
  function listenOn(port: number): string {
    return `import { createServer } from 'node:net'
      process.on('SIGTERM', () => setTimeout(() => process.exit(console.log('drained')), 400))
      const server = createServer().listen(${port}, '127.0.0.1', () => console.log('port', server.address().port))`
  }

  test('restarts only the services that load it, also after a save by rename', async () => {
    await Promise.all(['a', 'b'].map((name) => project.waitFor(name, /^ready in \d+ ms$/)))
    for (const value of [2, 3]) {
      project.write('only-a.js.new', exportValue(value))
      renameSync(project.pathOf('only-a.js.new'), project.pathOf('only-a.js'))
      await project.waitFor('a', new RegExp(`^value ${value}$`))
    }
    project.write('shared.cjs', 'module.exports = 2')
    await project.waitFor('a', /^restarting: shared\.cjs changed$/)
    await project.waitFor('b', /^shared 2$/)
    assert.equal(project.countLines('a', /^restarting/), 3)
    assert.equal(project.countLines('b', /^restarting/), 1)
  })

  test('starts a service again after a syntax error and a missing import', async () => {
    await project.waitFor('broken', /^exited with code 1; it starts again when one of its files/)
    assert.equal(project.countLines('broken', /^SyntaxError/), 1)
    project.write('syntax.js', `export { value } from './new/folder/file.js'`)
    await project.waitFor('broken', /^exited with code 1/, 2)
    project.write('new/folder/file.js', exportValue('found'))
    await project.waitFor('broken', /^value found$/)
    assert.equal(project.countLines('broken', /^starting/), 3)
  })

  test('starts a service whose main file or package did not exist', async () => {
    await project.waitFor('late', /^exited with code 1/)
    project.write('late.js', printValue('added'))
    await project.waitFor('late', /Cannot find package 'added'/)
    project.write('node_modules/added/index.js', 'exports.value = 7')
    project.write('node_modules/.package-lock.json', '{}')
    await project.waitFor('late', /^value 7$/)
  })

  test('during a restart is included in that restart', async () => {
    await project.waitFor('slow', /^listening$/)
    project.write('slow-value.js', exportValue(2))
    await project.waitFor('slow', /^draining$/)
    project.write('slow-value.js', exportValue(3))
    project.write('drained', '')
    await project.waitFor('slow', /^listening$/, 2)
    const values = project.linesOf('slow').filter((line) => line.startsWith('value'))
    assert.deepEqual(values, ['value 1', 'value 3'])
    project.write('drained', '')
  })

  test('starts the new process only when a draining grandchild has freed the port', async () => {
    const [, port] = await project.waitFor('port', /^port (\d+)$/)
    project.write('port.js', listenOn(Number(port)))
    assert.equal((await project.waitFor('port', /^port \d+$|EADDRINUSE/, 2))[0], `port ${port}`)
    assert.match(project.linesOf('port').join('\n'), /^drained\nstarting/m)
  })

  test('runs the build first, and waits for the next change if the build fails', async () => {
    await project.waitFor('built', /^built 1$/)
    rmSync(project.pathOf('source'), { recursive: true })
    await project.waitFor('built', /^the build exited with code 1; it starts again/)
    project.write('source/in.js', `console.log('built 2'); ${ready}`)
    await project.waitFor('built', /^built 2$/)
    assert.equal(project.countLines('built', /^starting/), 2)
  })

  test('kills a service and its child that ignore SIGTERM', async () => {
    const pids = await waitForPids(project, 'family')
    project.write('family.js', `${stubbornFamily}\n`)
    await project.waitFor('family', /^did not stop within 50 ms after SIGTERM, and was killed/)
    assert.deepEqual(pids.filter(isRunning), [])
    await waitForPids(project, 'family', 2)
  })

  test('by the service itself is reported, as is a program that does not exist', async () => {
    await project.waitFor('loop', /^files changed during each of the last 5 starts \(now logs.pid/)
    await project.waitFor('absent', /^cannot find the program "npm run api" \(write each argument/)
  })

  test('named package.json says that the new list needs a restart', async () => {
    project.write('package.json', '{ "settee": { "services": { "a": "a.js" } } }')
    await project.waitFor('settee', /^the services in package\.json changed; restart settee dev/)
  })
})

test('an application connects with token and TLS, and Ctrl-C stops it before the control plane', async (t) => {
  const authority = new TestAuthority()
  t.after(() => authority.remove())
  const project = createProject(
    t,
    {
      orders: { main: 'orders.ts', dependsOn: ['database'], env: { COLOUR: 'red' } },
      database: 'database.js',
      other: { command: ['touch', 'other-ran'] },
    },
    {
      'database.js': `process.on('SIGTERM', () => process.exit(console.log('stopped')))
        process.send({ kind: 'ready', env: { DATABASE_URL: 'pid ' + process.pid } })
        setInterval(() => {}, 1000)`,
      'orders.ts': `import { createApp, defineModule, transactions } from 'settee'
        const probe = defineModule({ name: 'probe', summary: 'A probe.', create(ctx) {
          const tx = transactions(ctx)
          const commit = (name: string) => tx.run({ name }, async () => {}).then(() => ctx.log.warn(name))
          console.log(process.env.COLOUR, process.env.DATABASE_URL)
          return { open: () => commit('first commit'), close: () => commit('last commit') }
        } })
        await createApp({ name: 'orders' }).use(probe).run()`,
    },
  )
  // A service would refuse SETTEE_TX_PORT if it inherited it.
  const { child, ended } = project.start(
    ['--only', 'orders', '--token=a-long-secret-token', ...flagsOf(authority.settingsOf('settee'))],
    { SETTEE_TX_PORT: '0' },
  )
  await project.waitFor('orders', /^\d\d:\d\d:\d\d warn +probe +first commit/)
  await project.waitFor('orders', /^ready in/)
  await project.waitFor('orders', /^red pid \d+$/)
  child.kill('SIGINT')
  const { code, stdout, stderr } = await ended
  assert.match(stderr, /^settee {3}\| \S+ info +tx +"orders" is connected/m)
  assert.match(stdout, /^orders {3}\| .* last commit[^]*^database \| stopped$/m)
  assert.equal(existsSync(project.pathOf('other-ran')), false)
  assert.equal(code, 0)
})

test('a service restarts when its dependency announces other variables', async (t) => {
  const announce = (url: string): string =>
    `process.send({ kind: 'ready', env: { DATABASE_URL: '${url}' } }); setInterval(() => {}, 1000)`
  const project = createProject(
    t,
    {
      api: { command: ['sh', '-c', 'echo $DATABASE_URL; sleep 600'], dependsOn: ['db', 'text'] },
      db: 'db.js',
      text: { command: ['sh', '-c', 'printf accepting; sleep 600'], readyText: 'accepting' },
    },
    { 'db.js': announce('first') },
  )
  project.start()
  await project.waitFor('api', /^first$/)
  assert.match(project.output, /^text +\| accepting$[^]*^api +\| starting/m)
  project.write('db.js', announce('second'))
  await project.waitFor('api', /^second$/)
})

test('services restart with a closed stdout, and none survives SIGKILL of settee dev', async (t) => {
  const project = createProject(
    t,
    { family: { main: 'family.js', stopTimeoutMs: 50 }, loud: 'loud.js' },
    { 'family.js': stubbornFamily, 'loud.js': ready },
  )
  const { child } = project.start()
  const pids = await waitForPids(project, 'family')
  child.stdout!.destroy()
  project.write(
    'loud.js',
    `import { writeFileSync } from 'node:fs'
    process.stdout.write('line\\n'.repeat(500_000), () => writeFileSync('printed', ''))`,
  )
  await until(() => existsSync(project.pathOf('printed')))
  assert.deepEqual(pids.filter(isRunning), pids)
  child.kill('SIGKILL')
  await until(() => !pids.some(isRunning))
})

test('an unreadable manifest stops settee dev, unless it has --no-services', async (t) => {
  const project = createProject(t, {}, { 'package.json': '{ "name": "shop" "type": "module" }' })
  const { code, stdout, stderr } = await project.start().ended
  assert.match(stderr, /^settee: package\.json:1:18: [^\n]+\n$/)
  assert.deepEqual({ code, stdout }, { code: 2, stdout: '' })
  await project.start(['--no-services']).waitFor(/is ready/)
})
