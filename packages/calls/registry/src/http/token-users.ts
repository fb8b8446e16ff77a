/** Remembers which clients of the HTTP registry use which token, for `settee access tokens`. */
import type { ApiCall, AppContext } from '@settee/boot/internal'
import { serveNodeQueries } from '@settee/boot/internal/node-queries'
import { askNode } from '../admin/peer-subscribers.ts'

/** One registration, watch or reader. */
interface Use {
  readonly credential: string
  readonly ip: string
  /** The address that the client has registered; empty if it reads or watches. */
  readonly address: string
}

const channel = 'registry-token-users'
const idleTimeoutMs = 10_000
/** How long a client counts after it has read a list. */
const readerMs = 60_000
/** Further uses are not counted. */
const maxUses = 100_000
const pruneEveryMs = 60_000

export class TokenUsers {
  readonly #ctx: AppContext
  readonly #uses = new Map<string | symbol, Use & { readonly untilMs: number }>()
  #prunedAtMs = 0

  constructor(ctx: AppContext) {
    this.#ctx = ctx
  }

  start(): void {
    const { cluster, log } = this.#ctx
    if (cluster !== undefined)
      serveNodeQueries(cluster, { channel, idleTimeoutMs, log, respond: () => this.#list() })
  }

  /** Replaces the use with the same key, so that a registration counts for its latest token only. */
  add(
    key: string | symbol,
    { caller, address: ip = '' }: ApiCall,
    durationMs: number,
    address = '',
  ): void {
    const nowMs = this.#ctx.clock.monotonic()
    if (nowMs - this.#prunedAtMs > pruneEveryMs) this.#prune()
    this.#uses.delete(key)
    if (caller?.verifiedBy !== 'token' || this.#uses.size >= maxUses) return
    this.#uses.set(key, { credential: caller.credential, ip, address, untilMs: nowMs + durationMs })
  }

  addReader(call: ApiCall): void {
    this.add(`${call.caller?.credential} ${call.address}`, call, readerMs)
  }

  remove(key: string | symbol): void {
    this.#uses.delete(key)
  }

  /** Counts, over all nodes, each registered address and each further IP address that reads. */
  async count(): Promise<ReadonlyMap<string, number>> {
    const peers = this.#ctx.cluster?.peers.filter(({ isReachable }) => isReachable) ?? []
    const lists = await Promise.all(
      peers.map((peer) => askNode<Use[]>(this.#ctx, peer, channel, {})),
    )
    const uses = [...this.#list(), ...lists.flatMap((list) => list ?? [])]
    const byCredential = Map.groupBy(uses, ({ credential }) => credential)
    return new Map([...byCredential].map(([credential, own]) => [credential, countClients(own)]))
  }

  #list(): readonly Use[] {
    this.#prune()
    return [...this.#uses.values()].map(({ untilMs: _untilMs, ...use }) => use)
  }

  #prune(): void {
    const nowMs = (this.#prunedAtMs = this.#ctx.clock.monotonic())
    for (const [key, { untilMs }] of this.#uses) if (untilMs <= nowMs) this.#uses.delete(key)
  }
}

function countClients(uses: readonly Use[]): number {
  const registrations = uses.filter(({ address }) => address !== '')
  const providerIps = new Set(registrations.map(({ ip }) => ip))
  const readerIps = new Set(uses.map(({ ip }) => ip)).difference(providerIps)
  return new Set(registrations.map(({ address }) => address)).size + readerIps.size
}
