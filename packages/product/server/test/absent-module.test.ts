import assert from 'node:assert/strict'
import { test } from 'node:test'
import { classifyMistake } from '@settee/durable/internal/core'
import { job, jobs } from '@settee/scheduler'
import { startControlPlane } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import { createApp } from '../src/application.ts'
import { createControlPlane } from '../src/index.ts'

test('a call to a module that the control plane does not run is a mistake', async (t) => {
  const { url } = await startControlPlane(t, createControlPlane({ only: 'registry' }))
  const argv = ['--url', url, '--job.timeout=200ms', '--log.level=off']
  const running = await createApp({ name: 'shop' }).start({ argv })
  t.after(() => running.stop())
  const { cause } = await until(() =>
    jobs(running.context)
      .enqueue(job('mail'), undefined)
      .then(
        () => assert.fail('enqueued'),
        (error) => classifyMistake(error, [], []),
      ),
  )
  assert.equal(cause, 'SETTEE_BOOT_CONTROL_PLANE_UNREACHABLE')
})
