import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createApp } from '@settee/boot'
import { until } from '@settee/test-support/until'
import { schedule } from '../../client/schedule.ts'
import { postJson } from '../../../test/support/xxl/peers.ts'
import {
  scenarios,
  startWorker,
  type Client,
} from '../../../test/support/xxl/executor/scenarios.ts'

const client: Client = (address, operation, body, token) =>
  postJson(address, `/${operation}`, body, { 'xxl-job-access-token': token })

for (const [name, play] of Object.entries(scenarios)) {
  it(`as an executor: ${name}`, async () => {
    await using fixture = await startWorker(client)
    await play(fixture)
  })
}

it('an admin that triggers as 3.5 does is called back in its dialect', async () => {
  await using fixture = await startWorker(client)
  await fixture.run(1, '', {}, 'trigger')
  await until(() => fixture.received('callback').length)
  assert.partialDeepStrictEqual(fixture.received('callback'), [
    { callbackList: [{ logId: 1, logDateTime: 5, handleCode: 200 }] },
  ])
})

it('an executor that would be open to all, or could not be found, does not start', async () => {
  const open =
    '--job.xxl-admin=http://admin --job.xxl-host=0.0.0.0 --allow-plaintext=all=10.0.0.0/8'
  for (const [flags, message] of [
    ['--job.xxl-admin=admin:8080', /must have the form/],
    [open, /--job.xxl-token/],
    [`${open} --job.xxl-token=x`, /--job.xxl-address/],
  ] as const) {
    const app = createApp({ name: 'billing' }).use(schedule('work', {}, () => {}))
    await assert.rejects(app.start({ argv: flags.split(' ') }), message)
  }
})
