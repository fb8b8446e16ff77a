import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { commandFile, startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'

/** A project whose processes, including its control plane, are recognised by their environment. */
async function createProject(t: TestContext, apps: string) {
  const dir = createTemporaryFolder(t)
  mkdirSync(join(dir, 'app'))
  writeFileSync(join(dir, 'dapr.yaml'), `version: 1\napps:\n${apps}`)
  const url = `http://127.0.0.1:${await freePort()}`
  const env = { ...process.env, XDG_STATE_HOME: dir, DAPR_RUNTIME_PATH: dir, SETTEE_URL: url }
  const isOwn = (pid: string): boolean => {
    try {
      return readFileSync(`/proc/${pid}/environ`, 'latin1').includes(`XDG_STATE_HOME=${dir}\0`)
    } catch {
      return false
    }
  }
  return {
    dir,
    url,
    start: (...args: string[]) =>
      startNode(t, [commandFile, 'runtime', ...args], { cwd: dir, env }),
    hasEnded: () => !readdirSync('/proc').some(isOwn),
  }
}

const options = { skip: process.platform !== 'linux' }

test(
  'a run file starts in order, shares its control plane, and leaves nothing',
  options,
  async (t) => {
    const port = await freePort()
    const { dir, url, start, hasEnded } = await createProject(
      t,
      `- { appID: client, appDirPath: app, appPort: ${port}, dependsOn: [server], command: [sh, client.sh] }
- { appID: server, appDirPath: app, appPort: ${port}, command: ["${process.execPath}", server.mjs] }`,
    )
    writeFileSync(join(dir, 'app/client.sh'), 'cat listening')
    writeFileSync(
      join(dir, 'app/server.mjs'),
      `import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
writeFileSync('listening', 'the server was first')
createServer((_, response) => response.writeHead(404).end()).listen(process.env.APP_PORT, '127.0.0.1')`,
    )
    mkdirSync(join(dir, 'app/.dapr/resources'), { recursive: true })
    writeFileSync(
      join(dir, 'app/.dapr/resources/bus.yaml'),
      'apiVersion: v1\nkind: Component\nmetadata: {name: bus}\nspec: {type: pubsub.rediss}',
    )
    const all = start('run', '-f', '.')
    await all.waitFor(/settee: server: .*"pubsub.rediss" is not supported/, 'output')
    await all.waitFor(/== APP - client == the server was first/, 'output')
    const logs = join(dir, 'app/.dapr/logs')
    const log = readdirSync(logs).find((name) => name.startsWith('client_app_'))!
    assert.match(readFileSync(join(logs, log), 'utf8'), /the server was first/)

    const single = start('run', '--app-id=single', 'sleep', '600')
    await single.waitFor(/up and running/, 'output')
    const stop = start('stop', '-f', 'dapr.yaml')
    assert.equal((await stop.ended).code, 0)
    assert.match(stop.output, /Dapr and app processes stopped successfully/)
    assert.equal((await all.ended).code, 0, all.output)
    assert.equal((await fetch(`${url}/health`)).status, 200)
    single.child.kill('SIGINT')
    assert.equal((await single.ended).code, 0, single.output)
    await until(hasEnded)
  },
)

test('a run that is killed leaves nothing', options, async (t) => {
  const { start, hasEnded } = await createProject(
    t,
    `- { appDirPath: app, appPort: ${await freePort()}, command: [sh, -c, "sleep 600 & echo started; wait"] }`,
  )
  const all = start('run', '-f', '.')
  await all.waitFor(/== started/, 'output')
  assert.equal(hasEnded(), false)
  all.child.kill('SIGKILL')
  await until(hasEnded)
})

test('a command that cannot start stops the others, and is named', options, async (t) => {
  const { start, hasEnded } = await createProject(
    t,
    `- { appID: first, appDirPath: app, command: [sleep, 600] }
- { appID: second, appDirPath: app, command: [no-such-program] }`,
  )
  const all = start('run', '-f', '.')
  assert.equal((await all.ended).code, 1, all.output)
  assert.match(all.output, /"second" has exited with 127/)
  assert.match(all.output, /^settee: second: .*no program has this name/m)
  await until(hasEnded)
})
