/** The `--remoting.…` settings of the control plane. */
import type { Config, ConfigSchema } from '@settee/kit/internal'
import { hostSetting } from '@settee/kit/internal'
import * as v from 'valibot'
import { settings as grpcSettings } from '../../grpc/server/settings.ts'
import { areDelayLevels, defaultDelayLevels } from '../protocol/delay-levels.ts'

/** A setting that both RocketMQ listeners have. It defaults to that of the gRPC listener. */
function inherit<Key extends keyof typeof grpcSettings>(key: Key): (typeof grpcSettings)[Key] {
  return { ...grpcSettings[key], defaultFrom: `rocketmq.${key}` }
}

export const settings = {
  enabled: {
    type: 'boolean',
    default: false,
    summary: "Whether to serve the queue over RocketMQ's remoting protocol.",
  },
  host: { ...hostSetting, summary: 'Address on which to listen for remoting clients.' },
  port: {
    type: 'port',
    default: 9876,
    summary: 'Port of both name server and broker (with or without TLS).',
  },
  'vip-channel': {
    type: 'boolean',
    default: true,
    summary: 'Whether to listen also on the port minus 2, which Java clients up to 4.4.0 dial.',
  },
  advertise: {
    type: 'string',
    default: '',
    schema: v.pipe(v.string(), v.regex(/^(?:[^\s,"]+:\d{1,5})?$/, 'must be HOST:PORT')),
    summary:
      'HOST:PORT that routes give as the broker, such as a load balancer; if empty, the address that the client has reached.',
  },
  'delay-levels': {
    type: 'string',
    default: defaultDelayLevels,
    schema: v.pipe(
      v.string(),
      v.check(areDelayLevels, 'must be delays of at most 3650d, such as "1s 5m 2h 1d"'),
    ),
    summary: "Delays of the levels for sends and retries, as in RocketMQ's messageDelayLevel.",
  },
  'ordered-topics': {
    type: 'string',
    default: '',
    isDynamic: true,
    summary:
      'Topics whose queues also keep their order for TypeScript and gRPC consumers, separated by commas; a name may end in *.',
  },
  'lenient-create-topic': {
    type: 'boolean',
    default: false,
    isDynamic: true,
    summary:
      "Whether an application's createTopic succeeds, with a warning in the log, if the topic cannot get its settings.",
  },
  'sharding-keys': {
    type: 'boolean',
    default: true,
    summary:
      "Whether a sharding key is the order key, and so replaces the sender's choice of a queue.",
  },
  'access-key': inherit('access-key'),
  secret: inherit('secret'),
  'trusted-networks': {
    type: 'string',
    default: '',
    summary: 'Private networks whose remoting clients need no key, such as 10.1.0.0/16.',
  },
  'tls-only': inherit('tls-only'),
  'check-after': inherit('check-after'),
  'check-every': inherit('check-every'),
  'max-clients': inherit('max-clients'),
} as const satisfies ConfigSchema

export type RemotingConfig = Config<typeof settings>
