/** Whether the shop's processes are killed, by command and flag. The first kill is due after 20 s. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { anyPorts, runSettee, start, startSettee, type Running } from './process.ts'

const main = join(import.meta.dirname, '../../../../examples/shop/src/main.ts')
const demo = (...flags: string[]) => startSettee(['demo', ...anyPorts, ...flags])
const npmStart = (...flags: string[]) =>
  start(process.execPath, ['--conditions=@settee/source', main, ...anyPorts, ...flags])

async function stop(run: Running): Promise<string> {
  run.child.kill('SIGINT')
  const { code, stdout, stderr } = await run.ended
  assert.equal(code, 0, stdout + stderr)
  return stdout
}

for (const [name, startCalm, startChaos] of [
  ['settee demo', () => demo(), () => demo('--chaos')],
  ['npm start', () => npmStart('--calm'), () => npmStart()],
] as const) {
  test(`a calm run of ${name} has killed no process by the time that a later chaos run has`, async (t) => {
    const calm = startCalm()
    t.after(() => calm.child.kill())
    await calm.waitFor(/Ctrl-C/)
    const chaos = startChaos()
    t.after(() => chaos.child.kill())
    await chaos.waitFor(/SIGKILL to account[^]*account is back/)
    await stop(chaos)
    assert.doesNotMatch(await stop(calm), /SIGKILL/)
  })
}

test('--once --calm passes the audit without a kill', async () => {
  const { code, stdout } = await runSettee(['demo', '--once', '--calm', '--purchases=100'])
  assert.equal(code, 0, stdout)
  assert.deepEqual(JSON.parse(stdout.trim().split('\n').at(-1)!).killed, [])
})
