/**
 * An application with an embedded control plane that takes over. It sends one message, and tells
 * its parent.
 *
 *     node instance-process.ts JOURNAL_URL FOLDER
 */
import { createApp, producer, topic } from 'settee'

const [embedded, data] = process.argv.slice(2) as [string, string]
process.once('disconnect', () => process.exit(1))
const embeddedSettings = {
  data,
  instances: 'takeover',
  'mq.store': 'database',
  'cluster.lease': '10s',
  'http.port': 0,
} as const
const { context } = await createApp({ name: 'shop', embedded, embeddedSettings }).start({
  argv: ['--log.level=error', '--mq.timeout=90s'],
})
await producer(context).send(topic<number>('paid'), 1)
process.send!('sent')
