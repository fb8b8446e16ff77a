/** The options of a node, their defaults and their validation. */
import { nodeFiles, type JournalFiles } from '@settee/journal/internal'
import {
  checkOptionNames,
  countOrZeroRange,
  countRange,
  durationRange,
  numberOption,
  numberOptions,
  processLogger,
  silentMeter,
  sizeRange,
  systemClock,
  systemRandom,
  type Clock,
  type Logger,
  type Meter,
  type Random,
} from '@settee/kit/internal'
import { parseAddress } from '@settee/wire/internal'
import { badOption, defaultMaxMessageBytes, messageRange } from '../transport/options.ts'
import type { NetworkOptions } from '../transport/options.ts'
import type { Transport } from '../transport/types.ts'

/** The name, folder, peers, timing and limits of a Raft node. */
export interface RaftNodeOptions extends NetworkOptions {
  /** The node's name, which is unique in the cluster. */
  readonly name: string
  /** The data folder. */
  readonly dir: string
  /** `host:port` by name: the founders, or with `join` the nodes to contact. */
  readonly members: Readonly<Record<string, string>>
  /** The cluster's name. Nodes with different names refuse each other. Default `default`. */
  readonly cluster?: string
  /** The `host:port` at which the others reach this node. Default: its entry in `members`. */
  readonly address?: string
  /** The interface to listen on. Default: the host of `address`. */
  readonly host?: string
  /** A founder's first priority. Of the voters that are up to date, the highest leads. Default 0. */
  readonly priority?: number
  /** With an empty folder, contact a running cluster and wait for `changeMembers` to add the node. */
  readonly join?: boolean
  /** With an empty folder, take the place of the member with this name. Otherwise no effect. */
  readonly replace?: boolean
  /**
   * After a majority is lost for good: the id of the old cluster. This node becomes the only member
   * of a new one, and commands that it lacks are lost. It has no effect on a folder with another id.
   */
  readonly recoverCluster?: string
  /** How long a follower waits for its leader. Default 1,000. */
  readonly electionTimeoutMs?: number
  /** Default: a tenth of `electionTimeoutMs`. */
  readonly heartbeatMs?: number
  /** The default time limit of a call. Default: ten election timeouts, and at least 5,000. */
  readonly requestTimeoutMs?: number
  /** The limit of an encoded command. Default 1 MiB. */
  readonly maxEntryBytes?: number
  /** The limit of the commands and reads that wait in one group. Default 65,536. */
  readonly maxWaitingCalls?: number
  /** The limit of the entries that a group keeps for followers after a snapshot. Default 64 MiB. */
  readonly maxRetainedBytes?: number
  readonly maxSnapshotBytes?: number
  readonly segmentBytes?: number
  /** The obsolete part of the log is reclaimed when it exceeds this size. Default 32 MiB. */
  readonly checkpointAfterBytes?: number
  readonly log?: Logger
  readonly meter?: Meter
  /** Ends the wait for other nodes at the start. It has no effect on a started node. */
  readonly signal?: AbortSignal
  /** The remaining options are for simulations. A node has no other source of time or chance. */
  readonly clock?: Clock
  readonly random?: Random
  readonly files?: JournalFiles
  readonly transport?: Transport
  /** Runs a callback in a later turn of the event loop. Default `setImmediate`. */
  readonly defer?: (callback: () => void) => unknown
}

type Defaulted =
  | 'cluster'
  | 'address'
  | 'host'
  | 'priority'
  | 'electionTimeoutMs'
  | 'heartbeatMs'
  | 'requestTimeoutMs'
  | 'maxEntryBytes'
  | 'maxWaitingCalls'
  | 'maxRetainedBytes'
  | 'log'
  | 'meter'
  | 'clock'
  | 'random'
  | 'files'
  | 'defer'

/** Validated options with their defaults. */
export type NodeSettings = RaftNodeOptions &
  Required<Pick<RaftNodeOptions, Defaulted>> & { readonly maxMessageBytes: number }

/** The room that a message needs besides its entries. */
export const messageOverheadBytes: number = 64 * 1024

const mebibyte = 1024 * 1024
const priorityRange = { ...countOrZeroRange, max: 1_000_000 }
const optionNames = Object.fromEntries(
  `name dir members cluster address host priority join replace recoverCluster electionTimeoutMs
  heartbeatMs requestTimeoutMs maxEntryBytes maxWaitingCalls maxRetainedBytes maxSnapshotBytes
  segmentBytes checkpointAfterBytes token tls allowPlaintext admission maxMessageBytes keepaliveMs log meter signal clock random
  files transport defer`
    .split(/\s+/)
    .map((name) => [name, true]),
) as Record<keyof RaftNodeOptions, boolean>

/** Checks the name of a node, cluster or group. */
export function checkName(what: string, name: unknown): void {
  if (typeof name === 'string' && /^[A-Za-z0-9][\w.-]{0,63}$/.test(name)) return
  throw badOption(
    `${what} must have 1 to 64 letters, digits, dots, dashes or underscores, and start with a ` +
      `letter or digit, not ${JSON.stringify(name)}`,
  )
}

export function checkAddress(what: string, address: unknown): { host: string; port: number } {
  const parsed = typeof address === 'string' ? parseAddress(address) : undefined
  if (parsed !== undefined) return parsed
  throw badOption(`${what} must have the form host:port, not ${JSON.stringify(address)}`)
}

export function checkPriority(priority: number | undefined): void {
  numberOption('priority', priority, 0, priorityRange, badOption)
}

export function readOptions(options: RaftNodeOptions): NodeSettings {
  checkOptionNames('startRaftNode()', options, optionNames, badOption)
  const { name, dir, cluster = 'default', log = processLogger } = options
  checkName('name', name)
  checkName('cluster', cluster)
  if (typeof dir !== 'string' || dir === '') throw badOption('dir must be the path of a folder')
  if (options.recoverCluster !== undefined) checkClusterId(options.recoverCluster)
  const address = readOwnAddress(options)
  return {
    ...options,
    ...readNumbers(options),
    cluster,
    address,
    host: options.host ?? checkAddress('address', address).host,
    log: log.component('raft'),
    meter: options.meter ?? silentMeter,
    clock: options.clock ?? systemClock,
    random: options.random ?? systemRandom,
    files: options.files ?? nodeFiles,
    defer: options.defer ?? setImmediate,
  }
}

function checkClusterId(id: unknown): void {
  if (typeof id === 'string' && /^[\da-f]{16}(\.\d+\.[\da-f]{8})?$/.test(id)) return
  throw badOption(
    'recoverCluster must be the cluster id of 16 hexadecimal digits that the node logs at each ' +
      `start, not ${JSON.stringify(id)}`,
  )
}

function readOwnAddress({ name, members, address, join, replace }: RaftNodeOptions): string {
  if (typeof members !== 'object' || members === null || Array.isArray(members)) {
    throw badOption("members must be an object such as { a: '10.0.0.1:7400' }")
  }
  const entries = Object.entries(members)
  for (const [member, text] of entries) {
    checkName('a name in members', member)
    const { port } = checkAddress(`the address of "${member}"`, text)
    if (port === 0 && entries.length > 1) throw badOption(`"${member}" needs a port other than 0`)
  }
  if (new Set(Object.values(members)).size < entries.length) {
    throw badOption('two names in members have the same address')
  }
  const isListed = Object.hasOwn(members, name)
  if (!isListed && (address === undefined || (join !== true && replace !== true))) {
    throw badOption(`"${name}" is not in members; add it, or set address and join: true`)
  }
  if ((join === true || !isListed) && entries.every(([member]) => member === name)) {
    throw badOption('to join a cluster, members must name at least one other node')
  }
  const ownAddress = address ?? members[name]!
  checkAddress('address', ownAddress)
  return ownAddress
}

function readNumbers(options: RaftNodeOptions) {
  const base = numberOptions(
    '',
    options,
    {
      priority: [0, priorityRange],
      electionTimeoutMs: [1000, { min: 10, max: 600_000, unit: 'ms' }],
      maxEntryBytes: [mebibyte, { ...sizeRange, max: 128 * mebibyte }],
      maxWaitingCalls: [65_536, countRange],
      maxRetainedBytes: [64 * mebibyte, { ...sizeRange, min: 0 }],
    },
    badOption,
  )
  const { electionTimeoutMs, maxEntryBytes } = base
  const minMessageBytes = maxEntryBytes + messageOverheadBytes
  const derived = numberOptions(
    '',
    options,
    {
      heartbeatMs: [electionTimeoutMs / 10, durationRange],
      requestTimeoutMs: [Math.max(5000, electionTimeoutMs * 10), durationRange],
      maxMessageBytes: [Math.max(defaultMaxMessageBytes, minMessageBytes), messageRange],
    },
    badOption,
  )
  for (const key of ['heartbeatMs', 'keepaliveMs'] as const) {
    if ((options[key] ?? 0) * 3 <= electionTimeoutMs) continue
    throw badOption(
      `${key} (${options[key]}) must be at most a third of electionTimeoutMs (${electionTimeoutMs})`,
    )
  }
  if (derived.maxMessageBytes < minMessageBytes) {
    throw badOption(
      `maxMessageBytes (${derived.maxMessageBytes}) must be at least ${minMessageBytes}, so that ` +
        `an entry of maxEntryBytes (${maxEntryBytes}) fits into a message`,
    )
  }
  return { ...base, ...derived }
}
