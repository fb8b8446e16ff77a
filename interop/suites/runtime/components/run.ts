/** Runs components as Dapr's users have them with the SDK for Node: Redis, the outbox, Resiliency. */
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startRedis } from '@settee/databases/redis'
import { installNpm } from '@settee/interop/install'
import { eventually, type Report } from '@settee/interop/report'
import { createFolder, startControlPlane, startPeer } from '../processes.ts'
import { node, target, versions } from '../sdks.ts'

const installSdk = () => installNpm(target, `@dapr/dapr@${versions.node}`)

export async function build(): Promise<void> {
  await installSdk()
}

export async function runTestSet(report: Report): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const redis = await startRedis()
  stack.defer(() => redis.stop())
  const [url, sdk] = [await startControlPlane(stack), await installSdk()]
  const connection = {
    redisHost: `${redis.host}:${redis.port}`,
    redisUsername: redis.user,
    redisPassword: redis.password,
  }
  for (const appProtocol of ['http', 'grpc'] as const) {
    const appId = `components-${appProtocol}`
    const command = [
      ...node,
      join(import.meta.dirname, 'peer-process.ts'),
      sdk,
      appProtocol.toUpperCase(),
    ]
    const flags = [`--resources-path=${writeResources(createFolder(stack), appId, connection)}`]
    const about = { appId, name: '@dapr/dapr', version: versions.node, lacks: [] }
    const peer = await startPeer(stack, url, { ...about, appProtocol, command }, flags)
    const group = report.group(appId)
    for (const [name, topic, kind] of [
      ['receives events in bulk', 'bulk', 'bulk'],
      ['receives a new topic through a wildcard', 'home/hall/temperature', 'wildcard'],
    ] as const)
      await group.check(name, async () => {
        for (const id of [1, 2]) await peer.run('publish', { topic, data: { id } })
        for (const id of [1, 2]) await peer.waitFor(kind, { id })
      })
    await group.check('publishes a state transaction through the outbox', async () => {
      await peer.run('transact', { key: 'order', data: 'paid' })
      await peer.waitFor('outbox', 'paid')
    })
    await group.check('retries an event as its Resiliency policy says', async () => {
      await peer.run('publish', { topic: 'failing', data: { id: 1 } })
      await peer.waitFor('attempts', 3)
    })
    // The SDK for Node has configuration only over gRPC.
    if (appProtocol !== 'grpc') continue
    await group.check('follows a configuration in Redis', async () => {
      await peer.run('follow', { key: 'rate' })
      // The SDK does not wait until the subscription has begun.
      await eventually('the update arrives', () => {
        execFileSync('redis-cli', ['--no-auth-warning', '-u', redis.url, 'SET', 'rate', '1.10||7'])
        return peer.hasReceived('configuration', '1.10 7')
      })
    })
  }
}

/** Returns the path of the file. */
function writeResources(folder: string, appId: string, connection: object): string {
  const document = (kind: string, name: string, spec: object): string =>
    JSON.stringify({ apiVersion: 'dapr.io/v1alpha1', kind, metadata: { name }, spec })
  const component = (name: string, type: string, values: object): string => {
    const metadata = Object.entries(values).map(([key, value]: unknown[]) => ({ name: key, value }))
    return document('Component', name, { type, version: 'v1', metadata })
  }
  const outbox = { outboxPublishPubsub: 'bus', outboxPublishTopic: 'saved' }
  const documents = [
    component('bus', 'pubsub.redis', { ...connection, topicPrefix: `${appId}|` }),
    component('settings', 'configuration.redis', connection),
    component('books', 'state.redis', { ...connection, ...outbox }),
    document('Resiliency', 'retries', {
      policies: { retries: { twice: { duration: '10ms', maxRetries: 2 } } },
      targets: { components: { bus: { inbound: { retry: 'twice' } } } },
    }),
  ]
  const path = join(folder, 'resources.yaml')
  writeFileSync(path, documents.join('\n---\n'))
  return path
}
