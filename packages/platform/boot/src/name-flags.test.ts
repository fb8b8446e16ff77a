import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { test } from 'node:test'
import { listen } from '@settee/wire/internal'
import { createApp } from './app.ts'
import { defineModule } from './module.ts'

test('a port in use is explained with a flag that exists, whatever its listener is called', async (t) => {
  const taken = createServer().listen(0, '127.0.0.1')
  t.after(() => void taken.close())
  await once(taken, 'listening')
  const { port } = taken.address() as AddressInfo
  for (const [listener, key, advice] of [
    ['shop', 'port', '--shop.port'],
    ['the proxy for PostgreSQL', 'port', '--shop.port'],
    ['shop', 'sentinel-port', '--shop.sentinel-port'],
    ['xxl', 'xxl-port', '--shop.xxl-port'],
    ['a listener without a setting', 'limit', 'the setting of that listener'],
  ] as const) {
    const shop = defineModule({
      name: 'shop',
      summary: 'Listens.',
      settings: { [key]: { type: 'integer', default: port, summary: 'A number.' } },
      create: () => ({ start: () => listen(createServer(), listener, '127.0.0.1', port) }),
    })
    await assert.rejects(createApp({ name: 'shop' }).use(shop).start(), {
      message: new RegExp(`choose another port with ${advice} \\(`),
    })
  }
})
