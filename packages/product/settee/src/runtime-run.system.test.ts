import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { startTestEnvironment } from '@settee/server/internal/testing'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import { commandFile, startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'

const environment = await startTestEnvironment()
const dir = createTemporaryFolder(untilExit)
after(async () => {
  await environment.stop()
})

/** It uses its runtime before it listens and after SIGTERM. `/slow` waits for `/release`. */
const application = `import { createServer } from 'node:http'
const api = 'http://127.0.0.1:' + process.env.DAPR_HTTP_PORT + '/v1.0'
const save = async (key) =>
  (await fetch(api + '/state/statestore', { method: 'POST', body: JSON.stringify([{ key, value: 1 }]) })).status
console.log('before', await save('a'), (await fetch(api + '/healthz')).status, process.env.SETTEE_URL)
let slow
createServer((request, response) => {
  if (request.url === '/slow') return console.log('slow', (slow = response) && '')
  if (request.url === '/release') slow.end('finished'), console.log('released')
  response.writeHead(request.url === '/dapr/subscribe' ? 404 : 200).end('hello')
}).listen(process.env.APP_PORT, '127.0.0.1')
process.on('SIGTERM', async () => {
  console.log('after', await save('b'))
  process.exit(0)
})`
writeFileSync(join(dir, 'app.mjs'), application)

function run(t: TestContext, args: readonly string[], variables = {}) {
  const env = { ...process.env, XDG_STATE_HOME: dir, SETTEE_URL: environment.url, ...variables }
  const runtime = startNode(t, [commandFile, 'runtime', 'run', ...args], { cwd: dir, env })
  return {
    child: runtime.child,
    exitCode: runtime.ended.then(({ code }) => code),
    waitFor: async (pattern: RegExp) => pattern.exec(await runtime.waitFor(pattern, 'output'))!,
    output: () => runtime.output,
  }
}

test('the runtime starts before its application, drains, and serves it until it has exited', async (t) => {
  const [appPort, sidecarPort] = [await freePort(), await freePort()]
  writeFileSync(
    join(dir, 'sidecar.yaml'),
    `listeners: { web: { address: "127.0.0.1:${sidecarPort}", to: shop } }
upstreams: { shop: { endpoints: ${appPort} } }`,
  )
  const { child, exitCode, waitFor, output } = run(
    t,
    ['--mesh.file=sidecar.yaml', '--', process.execPath, 'app.mjs', '--help'],
    { APP_ID: 'shop', APP_PORT: appPort },
  )
  const [, address] = await waitFor(/serves HTTP at (\S+)/)
  await waitFor(/shop is ready/)
  assert.match(output(), /before 204 500 undefined/)
  assert.equal(await (await fetch(`http://127.0.0.1:${sidecarPort}/`)).text(), 'hello')

  const slow = fetch(`http://${address}/v1.0/invoke/shop/method/slow`)
  await waitFor(/slow/)
  child.kill('SIGTERM')
  await until(async () => (await fetch(`http://${address}/v1.0/healthz`)).status === 500)
  await fetch(`http://127.0.0.1:${appPort}/release`)
  assert.equal(await (await slow).text(), 'finished')
  assert.equal(await exitCode, 0, output())
  assert.match(output(), /released\n(.*\n)*after 204/)
})

test('invoke, publish and stop reach an application by its id, with the flags of Dapr', async (t) => {
  writeFileSync(join(dir, 'order.json'), '{"id":9007199254740993}')
  writeFileSync(
    join(dir, 'echo.mjs'),
    `import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
createServer(async (request, response) => {
  if (request.url === '/dapr/subscribe')
    return response.end('[{"pubsubname":"pubsub","topic":"paid","route":"/paid"}]')
  const line = [request.method, request.url, await text(request)].join(' ')
  console.log(line)
  response.writeHead(request.url === '/missing' ? 404 : 200).end(request.url === '/paid' ? '' : line)
}).listen(process.env.APP_PORT, '127.0.0.1')`,
  )
  const variables = { APP_PORT: await freePort(), DAPR_API_TOKEN: 'a-token-for-this-test' }
  const runtime = run(t, ['-a', 'echo', process.execPath, 'echo.mjs'], variables)
  await runtime.waitFor(/echo is ready/)
  const env = { ...process.env, XDG_STATE_HOME: dir, DAPR_API_TOKEN: variables.DAPR_API_TOKEN }
  const check = async (line: string, code: number, pattern: RegExp) => {
    const command = startNode(t, [commandFile, 'runtime', ...line.split(' ')], { cwd: dir, env })
    assert.equal((await command.ended).code, code, command.output)
    assert.match(command.output, pattern)
  }
  await check(
    'invoke --app-id echo --method orders?a=1 --verb PUT --data-file order.json',
    0,
    /PUT \/orders\?a=1 \{"id":9007199254740993\}\nApp invoked successfully/,
  )
  await check('invoke -a echo -m missing', 1, /status 404 POST \/missing/)
  await check('publish -i echo -p pubsub -t paid -d 7 -m {"cloudevent.id":"a&b"}', 0, /published/)
  await runtime.waitFor(/POST \/paid (?=.*"id":"a&b").*"data":7/)
  await check('stop --app-id echo', 0, /^app stopped successfully: echo$/m)
  assert.equal(await runtime.exitCode, 0, runtime.output())
})

test('an application does not outlive a runtime that is killed', async (t) => {
  const port = await freePort()
  const script = `require('net').createServer().listen(${port}, '127.0.0.1')`
  // The server is a grandchild, as it is under `npm start`.
  const command = ['sh', '-c', '"$0" -e "$1"; true', process.execPath, script]
  const { child, waitFor } = run(t, ['--app-id=killed', '--', ...command])
  await waitFor(/serves HTTP/)
  const isOpen = () =>
    new Promise((resolve) => {
      const socket = connect(port, '127.0.0.1', () => resolve(socket.destroy()))
      socket.on('error', () => resolve(false))
    })
  await until(isOpen)
  child.kill('SIGKILL')
  await until(async () => !(await isOpen()))
})

test("the runtime exits with its application's code", async (t) => {
  assert.equal(await run(t, ['--app-id=a', '--', 'sh', '-c', 'exit 7']).exitCode, 7)
})

test('a command that does not exist is reported with advice', async (t) => {
  const runtime = run(t, ['-a', 'a', '--', 'python app.py'])
  assert.equal(await runtime.exitCode, 127)
  assert.match(runtime.output(), /no program has this name; remove the quotes/)
})

test('an application that ignores SIGTERM is killed', async (t) => {
  const command = ['sh', '-c', 'trap "" TERM; echo trapped; sleep 60']
  const runtime = run(t, ['--app-id=a', '--exit-timeout=50ms', '--', ...command])
  await runtime.waitFor(/trapped/)
  runtime.child.kill('SIGINT')
  assert.equal(await runtime.exitCode, 137)
  assert.match(runtime.output(), /has not exited 50 ms after SIGTERM/)
})

test('an unsupported component causes a warning, and the application starts', async (t) => {
  const component =
    'apiVersion: v1\nkind: Component\nmetadata: {name: bus}\nspec: {type: pubsub.kafka}'
  writeFileSync(join(dir, 'bus.yaml'), component)
  const runtime = run(t, ['--components-path=bus.yaml', 'echo', 'it runs'])
  assert.equal(await runtime.exitCode, 0)
  assert.match(runtime.output(), /bus.yaml:4:8: Component .*pubsub.kafka.* is not supported/)
  assert.match(runtime.output(), /^it runs$/m)
})
