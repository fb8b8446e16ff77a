/** The component that sends the exported topics and stores the imported ones. */
import type { Incident } from '@settee/boot/internal'
import { siteGroupPrefix, transfersOf } from '@settee/mq/internal/relay'
import { metrics } from '../metrics.ts'
import type { SiteDirectory } from '../sites/directory.ts'
import type { GatewayComponent, GatewayContext, TopicStatus } from '../types.ts'
import { batchRequest } from './batch.ts'
import { TopicReceiver } from './receiver.ts'
import { TopicSender, type Problem } from './sender.ts'

/** How long a disagreement of the two queues stays an incident. */
const discontinuityShownMs = 24 * 3_600_000

export function createTopics(gateway: GatewayContext, directory: SiteDirectory): GatewayComponent {
  const { ctx, links } = gateway
  const senders = new Map<string, TopicSender>()
  const receiver = new TopicReceiver(gateway, directory)
  try {
    // The connection to the queue must be created before the process starts.
    transfersOf(ctx)
  } catch {
    // Each exported or imported topic reports the error.
  }
  links.handle(batchRequest, (body, link) => receiver.receive(body, link.site))
  const wake = (): void => senders.forEach((sender) => sender.wake())
  const stopListening = [links.onChange(wake), directory.onChange(wake)]

  function addSender(key: string, site: string, topic: string): void {
    senders.set(key, new TopicSender(gateway, directory, site, topic))
    const readers = {
      settee_gateway_topic_backlog: () => senders.get(key)?.backlog ?? 0,
      settee_gateway_topic_stopped: () => Number(senders.get(key)?.problem !== undefined),
    }
    metrics.register(ctx.meter, readers, { site, topic })
  }

  return {
    async configure() {
      const unwanted = new Map(senders)
      for (const { name: topic, to } of gateway.config.exports.topics) {
        for (const site of to) {
          const key = `${site}/${topic}`
          if (!senders.has(key)) addSender(key, site, topic)
          unwanted.delete(key)
        }
      }
      for (const [key, sender] of unwanted) {
        senders.delete(key)
        void sender.stop()
        void warnOfUnusedGroup(gateway, directory, sender)
      }
    },
    async close() {
      for (const stop of stopListening) stop()
      await Promise.all([receiver.close(), ...senders.values().map((sender) => sender.stop())])
    },
    topicStatus: () =>
      Array.from(senders.values(), ({ site, topic, backlog, problem }) => ({
        site,
        topic,
        backlog,
        problem: problem?.message ?? '',
      })),
    incidents: () => [
      ...receiver.problems().map((one) => incidentOf('gatewayImportStopped', one, one)),
      ...senders.values().flatMap((sender) => incidentsOf(sender, ctx.clock.now())),
    ],
  }
}

/** A site that has only been renamed goes on using its group. */
async function warnOfUnusedGroup(
  { ctx, config }: GatewayContext,
  directory: SiteDirectory,
  sender: TopicSender,
): Promise<void> {
  const sites = config.exports.topics.find(({ name }) => name === sender.topic)?.to ?? []
  const records = await Promise.all(sites.map((site) => directory.require(site).catch(() => {})))
  if (records.some((record) => record === undefined || record.id === sender.siteId)) return
  ctx.log.warn(
    `topic "${sender.topic}" is no longer exported to site "${sender.site}", but the queue keeps its ` +
      `messages for that site until you run: settee mq unsubscribe ${groupArguments(sender)}`,
  )
}

type Subject = Pick<TopicStatus, 'site' | 'topic'> & { readonly siteId?: string }
type TopicIncident = Omit<Incident, 'module'>

function* incidentsOf(sender: TopicSender, now: number): Generator<TopicIncident> {
  const { problem, discontinuity } = sender
  if (problem !== undefined) {
    const remedy = `fix the cause, or drop messages with \`settee mq skip ${groupArguments(sender)} @OFFSET\``
    yield incidentOf('gatewayExportStopped', sender, problem, `; ${remedy}`)
  }
  if (discontinuity !== undefined && now - discontinuity.since < discontinuityShownMs) {
    const kind = discontinuity.kind === 'gap' ? 'gatewayExportGap' : 'gatewayExportDiverged'
    yield incidentOf(kind, sender, discontinuity)
  }
}

function incidentOf(kind: string, subject: Subject, cause: Problem, remedy = ''): TopicIncident {
  const { site, topic } = subject
  return {
    id: `gateway:${kind}:${site}/${topic}`,
    kind,
    message: cause.message + remedy,
    values: { site, siteId: subject.siteId || site, topic, problem: cause.message },
    since: cause.since,
    page: '/gateways',
  }
}

function groupArguments({ site, siteId, topic }: TopicSender): string {
  // A shell would end the command at a `|`.
  const word = topic.includes('|') ? `'${topic}'` : topic
  return `${word} ${siteGroupPrefix}${siteId || site}`
}
