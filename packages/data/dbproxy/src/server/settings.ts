/**
 * The settings of a proxy. Addresses and passwords belong in these settings, never in the rules.
 */
import { hostSetting, type Config, type ConfigSchema } from '@settee/kit/internal'
import { limitTable, type Limits } from '../engine/options.ts'
import type { BranchMode } from '../engine/ports.ts'
import { badOption } from '../errors.ts'

export const proxySettings = {
  rules: {
    type: 'string',
    default: '',
    summary:
      'The sharding rules: a JSON or YAML file, a module that exports "rules", or the name of an applied rule set.',
  },
  shards: {
    type: 'secret',
    default: '',
    summary:
      'Primary database of each shard, as s0=postgres://USER:PASSWORD@HOST/DB,s1=…, or with mysql://.',
  },
  replicas: {
    type: 'secret',
    default: '',
    summary:
      'Read replicas, in the same format as the shards; a shard may have several. Empty means no replicas.',
  },
  users: {
    type: 'secret',
    default: '',
    summary: 'Users that may connect, as NAME=PASSWORD,NAME=….',
  },
  snapshot: {
    type: 'string',
    default: 'common',
    summary:
      'With per-shard, reads across shards need no coordinator and may use replicas, but can see a transaction on only some of its shards.',
  },
  'branch-modes': {
    type: 'string',
    default: '',
    summary:
      'Modes in which clients may join a global transaction: at, xa, or both with the default first, as at,xa. Empty means none.',
  },
  'global-lock-wait': {
    type: 'durationMs',
    default: 1000,
    summary:
      'Maximum time that a COMMIT or a locking read waits for a global lock in AT mode. 0 means no wait.',
  },
  host: { ...hostSetting, summary: 'Address on which the proxy listens for SQL clients.' },
  port: {
    type: 'port',
    default: 7432,
    summary: 'Port on which the proxy listens for SQL clients. 0 picks a free port.',
  },
  'max-connections': {
    type: 'integer',
    default: 1000,
    summary: 'Maximum number of clients that are logged in at the same time.',
  },
  'max-message': {
    type: 'sizeBytes',
    default: 64 * 2 ** 20,
    summary: 'Maximum size of one protocol message from a client.',
  },
  'max-cursor': {
    type: 'sizeBytes',
    default: 2 ** 30,
    summary:
      'Maximum total size of the rows that are buffered for the cursors of one PostgreSQL client.',
  },
  'max-merge': {
    type: 'sizeBytes',
    default: limitTable.maxMergeBytes[0],
    summary:
      'Maximum size of the groups or RETURNING rows that are buffered for one cross-shard statement.',
  },
  'max-gather-rows': {
    type: 'integer',
    default: limitTable.maxGatherRows[0],
    summary:
      'Maximum number of rows that one read gathers on one shard, for example for a cross-shard join.',
  },
  'max-gather': {
    type: 'sizeBytes',
    default: limitTable.maxGatherBytes[0],
    summary: 'Maximum size of the rows that one read gathers on one shard.',
  },
  'max-statement': {
    type: 'sizeBytes',
    default: limitTable.maxStatementLength[0],
    summary: 'Maximum length of a statement, not counting its string literals.',
  },
  'max-depth': {
    type: 'integer',
    default: limitTable.maxStatementDepth[0],
    summary: 'Maximum nesting depth of parentheses in a statement.',
  },
  'connect-limit': {
    type: 'durationMs',
    default: limitTable.connectTimeoutMs[0],
    summary: 'Maximum time to wait for a connection to a shard.',
  },
  'lock-wait': {
    type: 'durationMs',
    default: limitTable.lockWaitMs[0],
    summary: 'Maximum time to wait for a row lock in a transaction over several shards.',
  },
  'replica-wait': {
    type: 'durationMs',
    default: limitTable.replicaWaitMs[0],
    summary:
      'Maximum time to wait for a replica to catch up before a read goes to the primary. 0 means no wait.',
  },
  pipelining: {
    type: 'boolean',
    default: true,
    summary:
      'Whether to send several commands to a MySQL shard in one write. Turn it off if a gateway in between cannot handle that.',
  },
  'drain-limit': {
    type: 'durationMs',
    default: 5000,
    summary: 'Maximum time to wait for open transactions at shutdown. 0 means no wait.',
  },
} as const satisfies ConfigSchema

export type ProxySettings = Config<typeof proxySettings>

export function limitsOf(settings: ProxySettings): Limits {
  return {
    connectTimeoutMs: settings['connect-limit'],
    lockWaitMs: settings['lock-wait'],
    maxMergeBytes: settings['max-merge'],
    maxGatherRows: settings['max-gather-rows'],
    maxGatherBytes: settings['max-gather'],
    maxStatementLength: settings['max-statement'],
    maxStatementDepth: settings['max-depth'],
    replicaWaitMs: settings['replica-wait'],
  }
}

export function readBranchModes(settings: ProxySettings): readonly BranchMode[] {
  const modes: string[] = settings['branch-modes'].toLowerCase().match(/[^\s,]+/g) ?? []
  if (modes.every((mode) => mode === 'at' || mode === 'xa')) return modes
  throw badOption(
    `--branch-modes is "${settings['branch-modes']}", but must be at, xa, at,xa or xa,at`,
  )
}

/** Returns the passwords by user name. */
export function readUsers({ users }: ProxySettings): Readonly<Record<string, string>> {
  const pairs = users
    .reveal()
    .split(',')
    .map((pair) => /^\s*([^=\s]+)=(.+)$/.exec(pair)?.slice(1))
  if (pairs.every((pair) => pair !== undefined)) return Object.fromEntries(pairs) as {}
  throw badOption(
    'the list of users is missing or malformed: set SETTEE_DBPROXY_USERS or --users to NAME=PASSWORD,NAME=…, ' +
      'with no comma in a password',
  )
}
