import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { defineModule } from '@settee/boot'
import { freePort } from '@settee/databases/free-port'
import { TestSite } from '@settee/test-support/gateway'
import { createSeededRandom, sleep } from '@settee/kit'
import { consume, producer, topic, type Producer } from '@settee/mq'
import { forkNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { createApp } from '../../src/application.ts'
import { createControlPlane } from '../../src/index.ts'

const orders = topic<number>('orders')
const program = new URL('../support/site-process.ts', import.meta.url)
const roundCount = Number(process.env['KILL_ROUNDS'] ?? 6)

/** Returns a function that kills the process and starts it again. */
async function startRestartable(stack: AsyncDisposableStack, argv: string[]) {
  // A restarted process keeps the place of the first one in the order of the clean-up.
  const processes = stack.use(new AsyncDisposableStack())
  const start = () => forkNode(processes, [program, ...argv, '--log.level=off'])
  let running = start()
  await running.nextMessage()
  return async () => {
    await running.kill()
    running = start()
    await running.nextMessage()
  }
}

async function startRestartablePlane(stack: AsyncDisposableStack, site: TestSite) {
  const ports = new Map(
    Object.keys(createControlPlane().settings)
      .filter((key) => key.endsWith('.port'))
      .map((key) => [key, 0]),
  )
  for (const key of ['http.port', 'mq.port']) ports.set(key, await freePort())
  const flags = Array.from(ports, ([key, port]) => `--${key}=${port}`)
  const restart = await startRestartable(stack, [
    'plane',
    `--data=${join(site.dir, 'data')}`,
    ...flags,
  ])
  return { restart, urlFlag: `--url=http://127.0.0.1:${ports.get('http.port')}` }
}

test('each message crosses once and in order while gateways and control planes are killed', async (t) => {
  await using stack = new AsyncDisposableStack()
  const [shop, bank] = [new TestSite(stack, 'shop'), new TestSite(stack, 'bank')]
  const [from, to] = [
    await startRestartablePlane(stack, shop),
    await startRestartablePlane(stack, bank),
  ]
  const restarts = [from.restart, to.restart]
  const ports = [await freePort(), await freePort()]
  for (const listen of ports) {
    const bankFile = bank.writeFile({
      listen,
      sites: { shop: shop.entry() },
      imports: { shop: { topics: ['orders'] } },
    })
    const dial = ports.map((port) => `127.0.0.1:${port}`)
    const shopFile = shop.writeFile({
      sites: { bank: bank.entry({ dial }) },
      exports: { topics: { orders: 'bank' } },
    })
    restarts.push(
      await startRestartable(stack, ['gateway', `--gateway.file=${bankFile}`, to.urlFlag]),
    )
    restarts.push(
      await startRestartable(stack, ['gateway', `--gateway.file=${shopFile}`, from.urlFlag]),
    )
  }
  let sender!: Producer
  const sending = defineModule({
    name: 'sending',
    summary: 'Sends.',
    create: (ctx) => ((sender = producer(ctx)), {}),
  })
  const startApp = async (module: typeof sending, urlFlag: string) => {
    const argv = [urlFlag, '--log.level=off', '--mq.timeout=2m']
    stack.adopt(await createApp({ name: 'app' }).use(module).start({ argv }), (app) => app.stop())
  }
  await startApp(sending, from.urlFlag)

  const state = { sentCount: 0, isKilling: true }
  const sent = (async () => {
    while (state.isKilling)
      await sender.send(orders, state.sentCount++, { orderKey: 'one' }).then(() => sleep(1))
  })()
  const random = createSeededRandom(Number(process.env['KILL_SEED'] ?? 1))
  for (let round = 0; round < roundCount; round++) {
    await sleep(random.below(500))
    // The test runner ends a process that prints nothing for ten minutes.
    console.log(`restart ${round + 1} of ${roundCount}`)
    await restarts[round % restarts.length]!()
  }
  state.isKilling = false
  await sent
  await sender.send(orders, -1, { orderKey: 'one' })

  const received: number[] = []
  await startApp(
    consume(orders, (number) => received.push(number)),
    to.urlFlag,
  )
  // Slow restarts leave time for more messages, and their delivery is serial. So only a stall fails.
  while (received.at(-1) !== -1 && received.length <= state.sentCount) {
    const count = received.length
    await until(() => received.length > count, { what: `message ${count} of ${state.sentCount}` })
  }
  t.diagnostic(`${state.sentCount} messages, ${roundCount} kills`)
  assert.deepEqual(received, [...Array.from({ length: state.sentCount }).keys(), -1])
  const auditDir = join(bank.dir, 'audit')
  const log = readdirSync(auditDir).map((name) => readFileSync(join(auditDir, name), 'utf8'))
  assert.match(log.join(''), /"kind":"unclean-end"/)
})
