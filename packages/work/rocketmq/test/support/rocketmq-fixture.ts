/**
 * A fixture with a queue and its RocketMQ server on a manual clock, and clients that make single
 * calls.
 */
import { Readable } from 'node:stream'
import type { TestContext } from 'node:test'
import { GrpcClient } from '@settee/grpc'
import { createManualClock } from '@settee/kit'
import { brokerOf } from '@settee/mq/internal/module'
import type { Draft } from '@settee/protobuf/internal/schema'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createQueueStore } from '@settee/test-support/queue'
import { mq, rocketmq } from '../../src/module.ts'
import { nameOfCode } from '../../src/grpc/protocol/codes.ts'
import { toDelivery } from '../../src/grpc/protocol/mapping.ts'
import { calls, pathOf } from '../../src/grpc/protocol/messages.ts'
import type {
  CallName,
  RequestDraft,
  ResponseOf,
  systemProperties,
} from '../../src/grpc/protocol/messages.ts'

export const names = { topic: { name: 'orders' }, group: { name: 'mail' } }
export const pushReceive = {
  group: names.group,
  messageQueue: { topic: names.topic },
  batchSize: 32,
  autoRenew: true,
}
export type Caller = ReturnType<typeof createCaller>

export async function startRocketMqFixture(t: TestContext, ...flags: string[]) {
  const clock = createManualClock(1e12)
  const stack = new AsyncDisposableStack()
  t.after(() => stack.disposeAsync())
  const settings = { data: createTemporaryFolder(stack) }
  const store = createQueueStore()
  const argv = [...store.flags, '--rocketmq.enabled', '--mq.min-free', '0', ...flags]
  // A restarted server also stops after its clients.
  const runs = stack.use(new AsyncDisposableStack())
  const start = () =>
    startControlPlane(runs, [...store.modules, mq, rocketmq], { settings, argv, clock })
  let app = await start()
  const broker = () => brokerOf(app.context)
  return {
    clock,
    broker,
    origin: () => `http://${app.addressOf('rocketmq')}`,
    subscription: () => broker().state.subscriptionOf('orders', 'mail')!,
    connect(id: string, headers = {}): Caller {
      const grpc = new GrpcClient(this.origin(), { clock: createManualClock() })
      stack.defer(() => grpc.close())
      return createCaller(grpc, { 'x-mq-client-id': id, ...headers })
    },
    async restart() {
      await app.stop()
      app = await start()
    },
    /** Time passes while `callers` send their heartbeats. */
    async pass(durationMs: number, ...callers: Caller[]) {
      for (let leftMs = durationMs; leftMs > 0; leftMs -= 10_000) {
        clock.advance(Math.min(leftMs, 10_000))
        for (const caller of callers) await caller.code('Heartbeat', names)
      }
    },
  }
}

export function createCaller(grpc: GrpcClient, metadata: Record<string, string>) {
  const open = <Name extends CallName>(name: Name, request: RequestDraft<Name>) => {
    const stream = grpc.stream(pathOf(name), metadata)
    void stream.send(calls[name].request.encode(request))
    if (name !== 'Telemetry') stream.end()
    return (async function* () {
      for await (const bytes of stream) yield calls[name].response.decode(bytes) as ResponseOf<Name>
    })()
  }
  const all = <Name extends CallName>(name: Name, request: RequestDraft<Name>) =>
    Readable.from(open(name, request)).toArray() as Promise<ResponseOf<Name>[]>
  return {
    grpc,
    open,
    code: async <Name extends CallName>(name: Name, request: RequestDraft<Name>) =>
      nameOfCode((await all(name, request))[0]!.status!.code),
    async send(
      messageId: string,
      more: Draft<typeof systemProperties> = {},
      body = Buffer.from('a'),
    ) {
      const [answer] = await all('SendMessage', {
        messages: [{ ...names, systemProperties: { messageId, ...more }, body }],
      })
      return { ...answer!.entries[0], code: nameOfCode(answer!.status.code) }
    },
    async receive(more: RequestDraft<'ReceiveMessage'> = {}) {
      const answers = await all('ReceiveMessage', { ...pushReceive, ...more })
      return answers.flatMap(({ message }) => (message === undefined ? [] : [toDelivery(message)]))
    },
    ack(receiptHandle: string): Promise<string> {
      return this.code('AckMessage', { ...names, entries: [{ receiptHandle }] })
    },
  }
}
