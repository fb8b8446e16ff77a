/** Tests the command as scripts written for release 0157875 start it. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test, type TestContext } from 'node:test'
import { startSettee } from '../test/process.ts'

interface Ready {
  readonly components: readonly { readonly name: string; readonly address: string }[]
}

const oldPorts = ['--http.port=0', '--tx.port=0', '--registry.port=0']
const variables = {
  SETTEE_ALLOW_REMOTE: 'true',
  SETTEE_HTTP_CONSOLE: 'false',
  SETTEE_HTTP_TOKEN: 'secret',
}

async function startDev(t: TestContext, env: Readonly<Record<string, string>>) {
  const running = startSettee(['dev', '--data=', ...oldPorts], {
    env,
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  })
  t.after(() => running.child.kill('SIGKILL'))
  const failed = running.ended.then(({ stderr }) => assert.fail(stderr))
  const [ready] = (await Promise.race([once(running.child, 'message'), failed])) as [Ready]
  return Object.assign(running, ready, { url: ready.components.at(-1)!.address })
}

test('two servers with the three old ports at 0 run side by side', async (t) => {
  const plain = await startDev(t, {})
  const old = await startDev(t, variables)
  assert.deepEqual(
    plain.components.map(({ name }) => name),
    ['transactions', 'registry', 'console'],
  )
  assert.equal((await fetch(`${plain.url}/api/v1/tx/overview`)).status, 200)
  assert.equal((await fetch(`${old.url}/api/v1/overview`)).status, 401)
  assert.equal((await fetch(`${old.url}/api/v1/overview?token=secret`)).status, 200)

  // Current commands work with the environment of such a script.
  const env = { ...variables, SETTEE_TOKEN: 'secret', SETTEE_URL: old.url }
  assert.equal((await startSettee(['tx', 'overview'], { env }).ended).code, 0)

  for (const { child } of [plain, old]) child.kill('SIGTERM')
  assert.doesNotMatch((await plain.ended).stderr, /deprecated/)
  const { stderr } = await old.ended
  assert.equal(stderr.match(/DeprecationWarning/g)?.length, 4)
  assert.match(stderr, /SETTEE_HTTP_TOKEN\) is deprecated; use "--token"/)
  assert.match(stderr, /SETTEE_ALLOW_REMOTE\) is deprecated; use "--tls\.cert"/)
})
