/**
 * Publishers in the registry: 100 for each connection, and 10 and one subscriber for each service.
 * The operation replaces the oldest publisher.
 */
import { processLogger, Queue, sleep } from '@settee/kit'
import { createRegistryClient, type Publication } from '@settee/registry'
import { until } from '@settee/test-support/until'
import type { Subject } from './control-plane.ts'

/** Each client would report the restart. */
const log = { ...processLogger, info() {}, warn() {} }
/** A reused connection can be reset while the server is busy with all the registrations. */
const ownConnection = { headers: { connection: 'close' } }

export const registry: Subject = {
  usualCount: 10_000,
  listings: ['registry/totals', 'registry/services?limit=100', 'registry/applications'],
  async connect(stack, server, count) {
    const address = `127.0.0.1:${server.ports.registry}`
    const serviceCount = count / 10
    const clients = Array.from({ length: count / 100 }, (_, i) =>
      stack.adopt(createRegistryClient({ address, application: `app-${i >> 2}`, log }), (one) =>
        one.close(),
      ),
    )
    const publications = new Queue<Publication>()
    let publishedCount = 0
    async function add(): Promise<void> {
      const index = publishedCount++
      const clientIndex = Math.floor((index % count) / 100)
      const dataId = `com.example.shop.Service${index % serviceCount}:1.0@DEFAULT`
      const ip = `10.${Math.floor(index / count)}.${clientIndex >> 8}.${clientIndex & 255}`
      const url = `${ip}:12200?serialization=hessian2&weight=100&app_name=app-${clientIndex >> 2}`
      const publication = clients[clientIndex]!.publish(dataId, url)
      publications.push(publication)
      if (index < serviceCount) clients[index % clients.length]!.subscribe(dataId, () => {})
      await publication.acknowledged
    }
    return {
      add,
      async operate() {
        const oldest = publications.shift()!
        await Promise.all([add(), oldest.withdraw()])
      },
      // Subscriptions are not stored, so their number shows that the clients have registered again.
      checkRestored: () =>
        until(async () => {
          await sleep(100)
          const totals = await server.get<Record<string, number>>('registry/totals', ownConnection)
          return totals['endpointCount']! >= count && totals['subscriberCount'] === serviceCount
        }),
    }
  },
}
