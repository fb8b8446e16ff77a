import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp as createBareApp } from '@settee/boot'
import { createApp } from './index.ts'
import { consume, queueSettings, topic } from './mq.ts'

test('an application has the client of RocketMQ by default, or through queueSettings', async () => {
  const apps = [createApp({ name: 'mail' }), createBareApp({ name: 'mail' }).use(queueSettings)]
  for (const app of apps) {
    app.use(consume(topic('orders'), () => {}))
    // Only that client reads the addresses.
    await assert.rejects(app.start({ argv: ['--mq.rocketmq=no/address'] }), /must list proxies/)
  }
})
