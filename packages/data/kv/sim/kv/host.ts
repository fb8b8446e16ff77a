/** A machine that runs a node of the store, or the command that recovers the store from its folder. */
import { isSetteeError } from '@settee/kit'
import type { RaftNodeOptions } from '@settee/raft'
import { addressOf, type Network } from '@settee/sim/raft/network'
import { NodeHost } from '@settee/sim/raft/node-host'
import type { Store } from '../../src/core/store.ts'
import { readFolder, recoverKvStore, useStoreFolder } from '../../src/recovery/recover.ts'
import { startKvServer, type KvServer } from '../../src/server/server.ts'
import type { KvWorld } from './world.ts'

/** The steps of a recovery, as the scenario sees them. */
export interface Recovery {
  /** Receives each range as the folder has it, before the first attempt. */
  onFound(stores: readonly Store[]): void
  onRecovered(history: number): void
}

export class Host extends NodeHost {
  /** Undefined unless the process serves. */
  server: KvServer | undefined
  /** Whether the node has opened all ranges. */
  isReady = false
  /** A machine that is lost does not start. */
  isLost = false
  /** Whether the folder belongs to a history that has ended. */
  isOutdated = false
  /** While this is set, the machine runs the recovery instead of a node. */
  recovery: Recovery | undefined
  #hasReadFolder = false
  #joinsNewHistory = false
  #hasStarted = false
  readonly #world: KvWorld

  constructor(name: string, world: KvWorld, network: Network) {
    super(name, world, network)
    this.#world = world
  }

  get isServing(): boolean {
    return !this.freezer.isFrozen && this.server !== undefined
  }

  get isLeading(): boolean {
    return this.server?.node.groups.some(({ isLeader }) => isLeader) ?? false
  }

  /** Starts the node again with an empty folder, and lets it wait to be added. */
  joinNewHistory(): void {
    this.crash('kill', 1)
    this.replaceDisk()
    this.isLost = false
    this.isOutdated = false
    this.#joinsNewHistory = true
    this.#hasStarted = false
  }

  protected override get mayStart(): boolean {
    return !this.isLost
  }

  protected async run(given: RaftNodeOptions, isCurrent: () => boolean): Promise<void> {
    const { names, splitKeys, historyBytes, snapshotAfterBytes } = this.#world
    const members = Object.fromEntries(names.map((name) => [name, addressOf(name)]))
    const options = this.#joinsNewHistory ? { ...given, members, join: true } : given
    if (this.recovery !== undefined) return this.#recover(this.recovery, options, isCurrent)
    const limits = { maxKeyBytes: 100, maxValueBytes: 200, historyBytes }
    const server = await startKvServer({ ...options, splitKeys, limits, snapshotAfterBytes })
    if (!isCurrent()) return
    this.onStarted(server)
    this.server = server
    this.#hasStarted = true
    server.ready.then(
      () => (this.isReady ||= this.server === server),
      // `stopped` has the same error.
      () => {},
    )
    const cause = await server.stopped
    if (cause !== undefined) throw cause
  }

  protected forgetProcess(): void {
    this.server = undefined
    this.isReady = false
  }

  protected override onFailure(error: unknown): void {
    // An empty node may have reached only the old member, which still lists its name.
    const isMisled = this.#joinsNewHistory && this.#world.hasOldMemberReturned && !this.#hasStarted
    if (!(this.isOutdated || isMisled) || !isSetteeError(error, 'SETTEE_RAFT_STATE_LOST')) {
      return super.onFailure(error)
    }
    this.#world.count(isMisled ? 'empty nodes that were misled' : 'old members that were refused')
    this.joinNewHistory()
  }

  async #recover(recovery: Recovery, options: RaftNodeOptions, isCurrent: () => boolean) {
    if (this.#hasReadFolder) this.#world.count('recoveries repeated')
    else {
      const stores: Store[] = []
      await useStoreFolder(options, async (folder) => {
        const ranges = readFolder(folder, { allowMissingRanges: true }).readRanges()
        for await (const { store } of ranges) stores.push(store)
      })
      if (!isCurrent()) return
      this.#hasReadFolder = true
      recovery.onFound(stores)
      if (this.#world.chance.happens(0.4)) {
        this.after(this.#world.chance.between(0, 150), () => this.crash('power loss', 20))
      }
    }
    const { history } = await recoverKvStore(options, { allowMissingRanges: true })
    if (!isCurrent()) return
    this.recovery = undefined
    recovery.onRecovered(history)
    this.crash('kill', 1)
  }
}
