/** The server of the fixture with what clients of RocketMQ's remoting protocol and of Nacos leave. */
import { join } from 'node:path'
import type { RunningApp } from '@settee/boot'
import { NacosClient } from '@settee/nacos/internal'
import { createControlPlane } from '@settee/server'
import { connectRemoting } from '../../../packages/work/rocketmq/test/support/remoting-fixture.ts'
import { anyPorts } from '../processes.ts'

/** The consumers of the first round are in the queue's snapshot, and those of the second in its log. */
export const topics = ['early', 'late'] as const
export const filter = "region = 'eu'"

class NamingClient extends NacosClient {
  protected override readonly module = 'naming'
}

export function startServer(folder: string): Promise<RunningApp> {
  const listeners = ['remoting', 'nacos'].flatMap((name) => [
    `--${name}.enabled`,
    `--${name}.port=0`,
  ])
  const storage = [`--data=${join(folder, 'data')}`, '--mq.min-free=64MiB']
  return createControlPlane().start({
    argv: [...storage, ...anyPorts, ...listeners, '--log.level=error'],
    env: {},
  })
}

export function addressOf({ listeners }: RunningApp, listener: string): string {
  return listeners.find(({ name }) => name === listener)!.address
}

export async function connectClient(stack: AsyncDisposableStack, server: RunningApp) {
  return stack.adopt(await connectRemoting(addressOf(server, 'remoting')), (one) => one.close())
}

/** Registers an instance of `pay` over gRPC. Resolves with the URL of Nacos's naming API. */
export async function registerInstance(
  stack: AsyncDisposableStack,
  server: RunningApp,
): Promise<string> {
  const origin = `http://${addressOf(server, 'nacos')}`
  const client = stack.adopt(new NamingClient(origin, undefined, {}), (one) => one.close())
  const instance = { ip: '127.0.0.1', port: 80, weight: 1, metadata: { own: '1' } }
  const request = { serviceName: 'pay', type: 'registerInstance', instance }
  await client.request('InstanceRequest', request)
  return `${origin}/nacos/v1/ns`
}
