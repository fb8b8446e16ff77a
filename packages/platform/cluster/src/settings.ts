/** The settings of the cluster. They apply only with `--journal`. */
import type { Config, ConfigSchema } from '@settee/kit/internal'
import { hostSetting } from '@settee/kit/internal'
import * as v from 'valibot'
import { defaultMaxConnections, minConnections } from './core/connection-shares.ts'

export const settings = {
  host: { ...hostSetting, summary: 'Address on which this node listens for the other nodes.' },
  port: {
    type: 'port',
    default: 7092,
    summary: 'Port on which this node listens for the other nodes.',
  },
  advertise: {
    type: 'string',
    default: '',
    summary:
      'Name or host:port at which other nodes reach this node; empty uses the bound address or the host name.',
  },
  name: {
    type: 'string',
    default: '',
    summary:
      "This node's name in --journal raft://…; empty uses the entry that matches --cluster.advertise, the host name or --cluster.host.",
  },
  replace: {
    type: 'boolean',
    default: false,
    summary:
      'With Raft and an empty data folder, take the place of the member with this name, whose disk is lost.',
  },
  join: {
    type: 'boolean',
    default: false,
    summary:
      'With Raft and an empty data folder, wait until settee cluster add-member adds this node to a running cluster.',
  },
  single: {
    type: 'boolean',
    default: false,
    summary:
      'Run as the only node: refuse to start while another node leads, and accept one replica of the queue.',
  },
  lease: {
    type: 'durationMs',
    default: 1500,
    schema: v.pipe(v.number(), v.minValue(500, 'must be at least 500ms')),
    summary:
      'Time that the leader may be silent before another node takes over; set the same on all nodes.',
  },
  'election-timeout': {
    type: 'durationMs',
    default: 0,
    schema: v.pipe(
      v.number(),
      v.check((ms) => ms === 0 || (ms >= 50 && ms <= 600_000), 'must be 0, or from 50ms to 10m'),
    ),
    summary:
      'With Raft, time that a member waits for a silent Raft leader before an election; 0 uses half of --cluster.lease, and at most 1s.',
  },
  'checkpoint-size': {
    type: 'sizeBytes',
    default: 32 * 2 ** 20,
    summary: 'Growth of the journal after which a checkpoint is written and old rows are deleted.',
  },
  'database-connections': {
    type: 'integer',
    default: defaultMaxConnections,
    schema: v.pipe(v.number(), v.minValue(minConnections, `must be at least ${minConnections}`)),
    summary:
      'Maximum number of connections of this node to each database, for all partitions; at least 4.',
  },
  'require-journal': {
    type: 'boolean',
    default: false,
    summary:
      'Refuse to start if the database has no journal, instead of creating one. Set it after the first start of nodes that keep no folder.',
  },
  'accept-loss': {
    type: 'integer',
    default: 0,
    summary:
      'Number of the loss of commits to accept, from the error message that reports it; 0 accepts none.',
  },
  'accept-risks': {
    type: 'string',
    default: '',
    schema: v.pipe(
      v.string(),
      v.regex(/^((unflushed|asynchronous)(,|$))*$/, 'must be unflushed, asynchronous or both'),
    ),
    summary:
      'Durability risks to accept without raising an incident, comma-separated: unflushed,asynchronous.',
  },
} as const satisfies ConfigSchema

export type ClusterSettings = Config<typeof settings>
