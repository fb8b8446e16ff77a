import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp, defineModule, defineSettings, settingsOf } from '@settee/boot'
import { follow } from '@settee/test-support/http-client'
import { dynamicSettings } from '@settee/config'
import type { ApplicationView } from '@settee/config/internal/api'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { anyPorts, runSettee, startSettee } from './process.ts'

const shop = defineSettings('shop', {
  motto: { type: 'string', default: '', summary: '' },
  sale: { type: 'boolean', default: false, summary: '' },
})

test('a rollout from the command line resumes at its step after the control plane is killed', async (t) => {
  const dir = createTemporaryFolder(t)
  const startServerProcess = (...flags: string[]) =>
    startSettee(['server', '--data', dir, ...anyPorts, ...flags])
  let plane = startServerProcess()
  t.after(async () => {
    plane.child.kill('SIGKILL')
    await plane.ended
  })
  const ready = /(?:console|http) +(http:\S+:(\d+))\S*\s/i
  const [, url = '', port] = ready.exec(await plane.waitFor(ready))!
  let callCount = 0
  let callsPerSample = 0
  const traffic = () => ({ callCount: (callCount += callsPerSample), errorCount: 0, sumMs: 0 })
  const busy = defineModule({ name: 'busy', summary: '', create: () => ({ traffic }) })
  const app = createApp({ name: 'stock' }).use(dynamicSettings).use(shop).use(busy)
  const notified: number[] = []
  const stocks = await Promise.all(
    [0, 1, 2].map(async (index) => {
      const running = await app.start({
        argv: ['--url', url, '--config.required', '--config.wait=1m'],
      })
      t.after(() => running.stop())
      settingsOf(running.context, shop).onChange(() => notified.push(index))
      return settingsOf(running.context, shop)
    }),
  )
  const untilViewed = async (holds: (view: ApplicationView) => boolean): Promise<void> => {
    const topic = '/config/applications/stock'
    const following = await follow(url, topic)
    await following.until(topic, holds).finally(() => following.close())
  }
  const command = 'config rollout stock shop.sale=true shop.motto=a=b --steps 10 --hold-ms 0s'
  const { stdout, stderr } = await runSettee([...command.split(' '), '--by=ada', '--url', url])
  assert.match(stdout, /\+ shop\.motto = a=b/, stderr)
  await untilViewed(({ appliedCount }) => appliedCount === 3)

  plane.child.kill('SIGKILL')
  await plane.ended
  plane = startServerProcess(`--http.port=${port}`)
  await plane.waitFor(ready)
  await untilViewed(({ appliedCount, isRollingOut }) => appliedCount === 3 && isRollingOut)
  assert.equal(notified.length, 1, 'the same instance has had the new settings all the time')

  callsPerSample = 100
  await untilViewed(({ version, appliedCount }) => version === 1 && appliedCount === 3)
  assert.equal(notified.length, 3)
  assert.ok(stocks.every(({ sale, motto }) => sale && motto === 'a=b'))
})
