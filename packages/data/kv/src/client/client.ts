/** The client of the key-value store. */
import {
  countRange,
  durationRange,
  longestTimerMs,
  numberOptions,
  systemClock,
  type Clock,
  type StandardSchema,
} from '@settee/kit/internal'
import {
  parseRaftUrl,
  type CallOptions,
  type Codec,
  type NetworkOptions,
} from '@settee/raft/internal'
import {
  callLeaders,
  changeMembers,
  listLocks,
  listRanges,
  readStatus,
  takeSnapshots,
} from './admin.ts'
import { allowFields, readInteger, readTtl } from './arguments.ts'
import { connectRouter } from './connect.ts'
import { maxInt64 } from '../core/commands.ts'
import { badRequest } from '../errors.ts'
import { decodeText, encodeKey, encodeText, findRange } from '../protocol/keys.ts'
import { Lease } from './lease.ts'
import { lockTimeout, takeLock } from './lock.ts'
import { lockOutcomes } from '../protocol/messages.ts'
import type { Router } from './router.ts'
import { systemPorts, type ClientPorts } from './ports.ts'
import type * as api from '../types.ts'
import { bytesFormat, createFormat, View } from './view.ts'
import { signWith } from './own-token.ts'

/** The credentials and the time limits of a key-value client. */
export interface KvClientOptions extends Pick<NetworkOptions, 'token' | 'tls' | 'admission'> {
  /** The default time limit of a call, over all its attempts. Default 10,000. */
  readonly timeoutMs?: number | undefined
  /** How long the client waits for one node before it tries another. Default 2,000. */
  readonly attemptTimeoutMs?: number | undefined
  /** Default 65,536. */
  readonly maxPendingCalls?: number | undefined
  /** The limit for open watches. Default 250,000. */
  readonly maxWatches?: number | undefined
  readonly clock?: Clock | undefined
}

type Method<Name extends keyof api.KvClient> = api.KvClient[Name]

/** More than the largest reply that the server's limits allow. */
const maxReplyBytes = 128 * 2 ** 20
const closeTimeoutMs = 1000
const checkOptions = allowFields(
  'connectKv()',
  'token tls admission timeoutMs attemptTimeoutMs maxPendingCalls maxWatches clock',
)
const checkUrlOptions = allowFields("the store's URL", 'token')
const checkLockOptions = allowFields('lock()', 'ttlMs owner waitMs signal')
const checkSequenceOptions = allowFields('sequence()', 'blockSize above')
const checkTransferOptions = allowFields('transferLeadership()', 'to range timeoutMs')

/** Connects to `raft://HOST:PORT,…`, and resolves when one node has described the store. */
export async function connectKv(url: string, options: KvClientOptions = {}): Promise<api.KvClient> {
  return connectKvWith(url, options, systemPorts)
}

export async function connectKvWith(
  url: string,
  options: KvClientOptions,
  ports: ClientPorts,
): Promise<api.KvClient> {
  return new Client(await openRouter(url, options, ports))
}

export async function openRouter(
  url: string,
  options: KvClientOptions,
  ports: ClientPorts = systemPorts,
): Promise<Router> {
  checkOptions(options)
  const { entries, options: query } = parseRaftUrl(url)
  checkUrlOptions(Object.fromEntries(query))
  const { token = query.get('token'), tls, admission, clock = systemClock } = options
  const numbers = numberOptions(
    '',
    options,
    {
      timeoutMs: [10_000, durationRange],
      attemptTimeoutMs: [2000, durationRange],
      maxPendingCalls: [65_536, countRange],
      maxWatches: [250_000, countRange],
    },
    badRequest,
  )
  const limits = { timeoutMs: numbers.attemptTimeoutMs, maxMessageBytes: maxReplyBytes }
  const network = { token, signChallenge: signWith(token), tls, admission, clock, ...limits }
  const seeds = entries.map(({ address }) => address)
  return connectRouter(seeds, { ...numbers, clock, network, ports })
}

class Client extends View<Uint8Array, Uint8Array | string> implements api.KvClient {
  readonly splitKeys: readonly string[]
  readonly #router: Router
  readonly #leases = new Set<Lease>()
  #closing: Promise<void> | undefined

  constructor(router: Router) {
    super(router, '', bytesFormat)
    this.#router = router
    this.splitKeys = router.splitKeys.map(decodeText)
  }

  rangeOf(key: string): number {
    return findRange(this.#router.splitKeys, encodeText('key', key))
  }

  view<Value>(prefix: string, format?: Codec<Value> | StandardSchema<Value>): api.KvView<Value> {
    return new View(this.#router, encodeText('prefix', prefix), createFormat(format))
  }

  async grantLease({ ttlMs }: { readonly ttlMs: number }): Promise<api.KvLease> {
    const lease = new Lease(this.#router, listRanges(this.#router), ttlMs, this.#leases)
    await lease.grant({ lock: '', owner: '', waits: false })
    return lease
  }

  async lock(name: string, options: Parameters<Method<'lock'>>[1] = {}): Promise<api.KvLock> {
    checkLockOptions(options)
    const { waitMs = Infinity } = options
    if (waitMs !== Infinity) readInteger('waitMs', waitMs, 0, longestTimerMs)
    const lock = await takeLock(this.#router, this.#leases, name, { ...options, waitMs })
    if (lock === undefined) throw lockTimeout(encodeKey('lock', name), waitMs)
    return lock
  }

  async tryLock(name: string, options: api.LockOptions = {}): Promise<api.KvLock | undefined> {
    checkLockOptions(options)
    return takeLock(this.#router, this.#leases, name, { ...options, waitMs: 0 })
  }

  async acquireLock(name: string, owner: string, ttlMs: number): Promise<bigint | undefined> {
    const { value } = await this.#router.write<'number'>(this.rangeOf(name), {
      type: 'grant',
      lease: this.#router.options.ports.createId(),
      ttlMs: readTtl(ttlMs),
      lock: encodeKey('lock', name),
      owner: encodeKey('owner', owner),
      waits: false,
    })
    return value === 0 ? undefined : BigInt(value)
  }

  async renewLock(name: string, owner: string, ttlMs: number): ReturnType<Method<'renewLock'>> {
    return (await this.#setLockTtl(name, owner, readTtl(ttlMs))) ?? 'renewed'
  }

  async releaseLock(name: string, owner: string): ReturnType<Method<'releaseLock'>> {
    return (await this.#setLockTtl(name, owner, 0)) ?? 'released'
  }

  async reserve(name: string, count: number, above = 0n): Promise<bigint> {
    if (typeof above !== 'bigint' || above < 0n || above > maxInt64) {
      throw badRequest('above must be a bigint from 0 to 2^63 - 1')
    }
    const { value } = await this.#router.write<'long'>(this.rangeOf(name), {
      type: 'reserve',
      name: encodeKey('sequence', name),
      count: readInteger('count', count, 1),
      above,
    })
    return value
  }

  sequence(name: string, options: Parameters<Method<'sequence'>>[1] = {}): api.KvSequence {
    checkSequenceOptions(options)
    const blockSize = readInteger('blockSize', options.blockSize ?? 1, 1)
    let block: { readonly first: Promise<bigint>; used: number } | undefined
    return {
      next: async () => {
        if (block === undefined || block.used === blockSize) {
          block = { first: this.reserve(name, blockSize, options.above), used: 0 }
        }
        const current = block
        const offset = current.used++
        try {
          return (await current.first) + BigInt(offset)
        } catch (error) {
          current.used = blockSize
          throw error
        }
      },
    }
  }

  status(options?: CallOptions): Promise<api.KvStatus> {
    return readStatus(this.#router, options)
  }

  listLocks(options?: Parameters<Method<'listLocks'>>[0]): Promise<api.KvLockStatus[]> {
    return listLocks(this.#router, options)
  }

  changeMembers(
    change: Parameters<Method<'changeMembers'>>[0],
    options: CallOptions = {},
  ): Promise<void> {
    return changeMembers(this.#router, change, options)
  }

  async transferLeadership(
    options: Parameters<Method<'transferLeadership'>>[0] = {},
  ): Promise<void> {
    checkTransferOptions(options)
    const { to } = options
    return callLeaders(this.#router, options, (timeoutMs) => ({ call: 'transfer', to, timeoutMs }))
  }

  takeSnapshot(
    options?: Parameters<Method<'takeSnapshot'>>[0],
  ): ReturnType<Method<'takeSnapshot'>> {
    return takeSnapshots(this.#router, options)
  }

  close(): Promise<void> {
    const revoked = [...this.#leases].map((lease) => lease.revoke(closeTimeoutMs))
    return (this.#closing ??= Promise.allSettled(revoked).then(() => this.#router.close()))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #setLockTtl(name: string, owner: string, ttlMs: number) {
    const { value } = await this.#router.write<'number'>(this.rangeOf(name), {
      type: 'setLockTtl',
      lock: encodeKey('lock', name),
      owner: encodeKey('owner', owner),
      ttlMs,
    })
    if (value === lockOutcomes.done) return undefined
    return value === lockOutcomes.notLocked ? 'not-locked' : 'other-owner'
  }
}
