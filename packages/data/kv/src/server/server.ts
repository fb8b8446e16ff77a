/** Starts a Raft node that serves the key-value store. */
import { isDeepStrictEqual } from 'node:util'
import {
  isSetteeError,
  messageOf,
  processLogger,
  runWithContext,
  silentMeter,
  systemClock,
  type Access,
  type SetteeError,
} from '@settee/kit/internal'
import {
  startRewritingNode,
  type IdentifyingNode,
  type RaftNode,
  type RaftNodeOptions,
} from '@settee/raft/internal'
import { callerOfSocket } from '@settee/wire/internal'
import { badRequest, kvError } from '../errors.ts'
import { decodeText, encodeKey } from '../protocol/keys.ts'
import { serviceName } from '../protocol/messages.ts'
import { recoverFolder } from '../recovery/recover.ts'
import { Announcer } from './announcer.ts'
import { Authenticator } from './authentication.ts'
import { readLimits, readNodeLimits } from './limits.ts'
import { NodeMonitor } from './monitor.ts'
import { RangeServer, type RangeOptions } from './range-server.ts'
import { KeyRights } from './rights.ts'
import { KvService } from './service.ts'
import type { KvLimits, KvRangeStatus } from '../types.ts'

/** The options of a Raft node that serves the key-value store. */
export interface KvServerOptions extends RaftNodeOptions {
  /** The first key of each range but the first. Default: the recorded ones, or at first none. */
  readonly splitKeys?: readonly string[] | undefined
  /** They take effect in a range when this node leads it. */
  readonly limits?: Partial<KvLimits> | undefined
  /** The limit for the lock requests that wait in one range. Default 100,000. */
  readonly maxWaiters?: number | undefined
  /** The limit for the watches in one range. Default: `maxWaiters` if it is given, or 250,000. */
  readonly maxWatches?: number | undefined
  readonly snapshotAfterBytes?: number | undefined
  /** `ctx.access` of an application. The node then accepts service tokens, and enforces `keys` rules. */
  readonly access?: Access | undefined
}

/** A running node of the key-value store. */
export interface KvServer extends AsyncDisposable {
  readonly node: RaftNode
  /**
   * Resolves when this node has opened all ranges, which at the first start needs a leader. It
   * rejects if the server stops before.
   */
  readonly ready: Promise<void>
  /** Resolves when the server has stopped: with the cause, or with undefined after `close`. */
  readonly stopped: Promise<SetteeError | undefined>
  /** The ranges as this node sees them. */
  status(): KvRangeStatus[]
  close(): Promise<void>
}

/** A server with what `settee kv serve` reports of it. */
export interface KvNode extends KvServer {
  readonly monitor: NodeMonitor
}

type Settings = Omit<RangeOptions, 'config' | 'onApplied'> & {
  readonly splitKeys: readonly string[] | undefined
  readonly limits: KvLimits
  readonly access: Access | undefined
}

const maxRanges = 256

function readSplitKeys(splitKeys: readonly string[]): string[] {
  if (!Array.isArray(splitKeys) || splitKeys.length >= maxRanges) {
    throw badRequest(`splitKeys must be a list of at most ${maxRanges - 1} keys`)
  }
  const keys = splitKeys.map((key: string) => encodeKey('split key', key))
  if (keys.every((key, at) => at === 0 || keys[at - 1]! < key)) return keys
  throw badRequest('splitKeys must be in ascending order of their UTF-8 bytes, without repetitions')
}

/** Resolves when the node runs. At the first start, it waits for the other founders. */
export function startKvServer(options: KvServerOptions): Promise<KvServer> {
  return startKvNode(options)
}

export async function startKvNode(options: KvServerOptions): Promise<KvNode> {
  const { splitKeys, limits: given = {}, snapshotAfterBytes, access, ...rest } = options
  const { maxWaiters: _maxWaiters, maxWatches: _maxWatches, ...nodeOptions } = rest
  const { clock = systemClock, log = processLogger, meter = silentMeter } = options
  const limits = readLimits(given)
  const { maxEntryBytes, ...waitLimits } = readNodeLimits(options, limits)
  const settings = {
    splitKeys: splitKeys && readSplitKeys(splitKeys),
    limits,
    ...waitLimits,
    clock,
    random: options.random,
    snapshotAfterBytes,
    access,
  }
  const monitor = new NodeMonitor({ clock, log: log.component('kv'), meter, dir: options.dir })
  return runWithContext({}, async () => {
    const node = await startRewritingNode({ ...nodeOptions, maxEntryBytes }, async (folder) => {
      const { history } = await recoverFolder(folder, {
        clock,
        allowMissingRanges: true,
        onProgress: (text) => log.warn(text),
      })
      log.warn(
        `this node is now the only member of the store's history ${history}; remove ` +
          'recoverCluster, and add the other nodes with empty folders, join: true and changeMembers',
      )
    })
    monitor.start()
    return serve(node, settings, monitor)
  })
}

/**
 * Range 0 records the split keys. A node opens the other ranges only after it has compared them
 * with its own, so the members of a range never disagree about its bounds.
 */
async function serve(
  node: IdentifyingNode,
  settings: Settings,
  monitor: NodeMonitor,
): Promise<KvNode> {
  const created: RangeServer[] = []
  const ranges: RangeServer[] = []
  const announcer = new Announcer(node)
  const ready = Promise.withResolvers<void>()
  let failure: SetteeError | undefined
  let opening: Promise<void> | undefined

  function createRange(range: number, splitKeys: readonly string[]): RangeServer {
    const config = { range, splitKeys, limits: settings.limits }
    created.push(new RangeServer({ ...settings, config, onApplied }))
    return created.at(-1)!
  }
  async function close(): Promise<void> {
    monitor.close()
    for (const range of created) range.close()
    await node.close()
  }
  async function fail(error: unknown): Promise<void> {
    failure ??= isSetteeError(error) ? error : kvError('SETTEE_KV_CLOSED', messageOf(error))
    await close()
  }
  async function openRanges(recorded: readonly string[]): Promise<void> {
    checkSplitKeys(settings.splitKeys ?? recorded, recorded)
    const others = recorded.map((_, at) => createRange(at + 1, recorded))
    await Promise.all(others.map((range) => range.open(node)))
    for (const range of others) addRange(range)
    ready.resolve()
  }
  function addRange(range: RangeServer): void {
    ranges.push(range)
    monitor.add(range)
    announcer.add(range)
  }
  function onApplied(): void {
    monitor.onChange()
    const recorded = ranges[0]?.machine.commands?.config.splitKeys
    if (recorded !== undefined) opening ??= openRanges(recorded).catch(fail)
  }

  const stopped = node.stopped.then((cause) => {
    monitor.close()
    for (const range of created) range.close()
    ready.reject(failure ?? cause ?? kvError('SETTEE_KV_CLOSED', 'the server was closed'))
    return failure ?? cause
  })
  // `stopped` reports the same error, so nobody has to await `ready`.
  ready.promise.catch(() => {})
  const first = createRange(0, settings.splitKeys ?? [])
  await first.open(node).then(() => addRange(first), fail)
  onApplied()
  await opening
  if (failure !== undefined) throw failure
  acceptClients(node, ranges, announcer, settings)
  const status = () => ranges.map((range) => range.status())
  return {
    node,
    ready: ready.promise,
    stopped,
    status,
    monitor,
    close,
    [Symbol.asyncDispose]: close,
  }
}

function acceptClients(
  node: IdentifyingNode,
  ranges: readonly RangeServer[],
  announcer: Announcer,
  { access, clock }: Settings,
): void {
  node.serve(
    serviceName,
    (connection, caller) => {
      const rights =
        access && new KeyRights(access, caller ?? callerOfSocket(connection.socket), !caller)
      return new KvService(connection, node, ranges, announcer, rights)
    },
    access && new Authenticator(access, clock).identify,
  )
}

function checkSplitKeys(given: readonly string[], recorded: readonly string[]): void {
  if (isDeepStrictEqual(given, recorded)) return
  const [own, stored] = [given, recorded].map((keys) => JSON.stringify(keys.map(decodeText)))
  throw kvError(
    'SETTEE_KV_SPLIT_MISMATCH',
    `this node has the split keys ${own}, but the store was founded with ${stored}; they cannot ` +
      'change, so start the node with those or without splitKeys',
  )
}
