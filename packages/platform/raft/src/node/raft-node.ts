/** A node that belongs to a cluster: it opens and closes groups, and stops. */
import { messageOf, numberOption, sizeRange, sleep, type SetteeError } from '@settee/kit/internal'
import { raftError } from '../errors.ts'
import { metrics } from '../metrics.ts'
import { checkGroupName } from '../storage/raft-storage.ts'
import type { RaftStorage } from '../storage/types.ts'
import { badOption } from '../transport/options.ts'
import { Claims } from './claims.ts'
import { jsonCodec } from './codecs.ts'
import { isIndispensable } from './configurations.ts'
import type { NodeContext } from './context.ts'
import { runDetached } from './detached.ts'
import { directoryName } from './directory-state.ts'
import { Directory } from './directory.ts'
import { cannotRepair } from './founding.ts'
import { GroupDriver } from './group-driver.ts'
import { describeMark, parseClusterId, withMark } from './histories.ts'
import type { IdentifyingNode } from './identifying-node.ts'
import type { Port } from './port.ts'
import { createRaftGroup } from './raft-group.ts'
import { Removals } from './removals.ts'
import { Scheduler } from './scheduler.ts'
import type { GroupOptions, RaftGroup, StateMachine } from './types.ts'

const defaultSnapshotBytes = 16 * 1024 * 1024

export class RunningNode implements IdentifyingNode {
  readonly name: string
  readonly address: string
  readonly clusterId: string
  readonly maxEntryBytes: number
  readonly stopped: Promise<SetteeError | undefined>
  readonly #port: Port
  readonly #context: NodeContext
  readonly #claims: Claims
  readonly #directory: Directory
  readonly #removals: Removals
  readonly #discard: () => Promise<unknown>
  readonly #handles = new Map<GroupDriver, RaftGroup<unknown, unknown>>()
  readonly #releases = new Map<GroupDriver, Promise<void>>()
  readonly #stopped = Promise.withResolvers<SetteeError | undefined>()
  #isClosing = false
  #isStopping = false

  /** @param discard moves the stored state aside, once the storage is closed. */
  constructor(port: Port, storage: RaftStorage, discard: () => Promise<unknown>) {
    const { settings, transport, peers, groups } = port
    const { meter, cluster } = settings
    const scheduler = new Scheduler(settings)
    this.name = settings.name
    this.address = settings.address
    this.clusterId = storage.identity.clusterId
    this.maxEntryBytes = settings.maxEntryBytes
    this.stopped = this.#stopped.promise
    this.#port = port
    this.#discard = discard
    this.#context = {
      settings,
      id: storage.identity.id,
      storage,
      transport,
      peers,
      scheduler,
      get directory() {
        return port.directory!
      },
      appliedEntries: metrics.bind(meter, 'settee_raft_applied_entries_total', { cluster }),
      leaderChanges: metrics.bind(meter, 'settee_raft_leader_changes_total', { cluster }),
      downloadedBytes: metrics.bind(meter, 'settee_raft_downloaded_bytes_total', { cluster }),
      snapshotsSaved: Promise.resolve(),
      onConfiguration: (name, configuration) => {
        peers.setConfiguration(name, configuration)
        scheduler.wake(peers)
        if (name !== directoryName) this.#claims.check(groups.get(name)!)
      },
      onLeaderless: (name) => this.#removals.check(groups.get(name)!),
      onFailed: (error) => void this.#stop(error, false),
      onStateLost: (error) => this.#stopForRepair(error),
    }
    this.#claims = new Claims(this.#context)
    this.#removals = new Removals(this.#context)
    this.#directory = port.directory = new Directory(this.#context, groups)
    if (storage.groups.includes(directoryName)) this.#directory.start()
    storage.onFailed = (error) => void this.#stop(error, false)
    port.onNewPeer = () => {
      scheduler.wake(peers)
      this.#claims.hurry()
      this.#removals.hurry()
    }
    this.#watchRefusals()
    peers.run()
    const sum = (read: (group: GroupDriver) => number | boolean) => (): number =>
      port.listGroups().reduce((total, group) => total + Number(read(group)), 0)
    const readers = {
      settee_raft_groups: () => port.listGroups().length,
      settee_raft_led_groups: sum((group) => group.isLeader),
      settee_raft_problem_groups: sum((group) => group.problem !== undefined),
      settee_raft_waiting_calls: sum((group) => group.commands.count + group.reads.count),
      settee_raft_flushes_total: () => storage.flushCount,
    }
    metrics.register(meter, readers, { cluster })
  }

  get groups(): readonly RaftGroup<never, unknown>[] {
    return [...this.#handles.values()]
  }

  openGroup<Command, Result>(
    name: string,
    machine: StateMachine<Command, Result>,
    options: GroupOptions<Command> = {},
  ): Promise<RaftGroup<Command, Result>> {
    return runDetached(() => this.#open(name, machine, options)) as Promise<
      RaftGroup<Command, Result>
    >
  }

  serve(...args: Parameters<IdentifyingNode['serve']>): void {
    this.#port.transport.serve(...args)
  }

  close(): Promise<void> {
    return runDetached(async () => {
      this.#isClosing = true
      this.#directory.close()
      await this.#handOver([...this.#port.groups.values()])
      await this.#stop(undefined, false)
      await this.stopped
    })
  }

  async #open(
    name: string,
    machine: StateMachine<unknown, unknown>,
    { codec = jsonCodec, snapshotAfterBytes: given }: GroupOptions<unknown>,
  ): Promise<RaftGroup<unknown, unknown>> {
    const { groups } = this.#port
    checkGroupName(name)
    if (name === directoryName) throw badOption(`the group name "${name}" is reserved`)
    for (const method of ['apply', 'snapshot', 'restore'] as const) {
      if (typeof machine?.[method] !== 'function') throw badOption(`the machine lacks ${method}()`)
    }
    const snapshotAfterBytes = numberOption(
      'snapshotAfterBytes',
      given,
      defaultSnapshotBytes,
      sizeRange,
      badOption,
    )
    if (this.#isClosing) throw raftError('SETTEE_RAFT_CLOSED', `node "${this.name}" has stopped`)
    if (groups.has(name)) throw badOption(`group "${name}" is already open on this node`)
    const driver = new GroupDriver(this.#context, name, machine, { codec, snapshotAfterBytes })
    groups.set(name, driver)
    try {
      await driver.opened.promise
    } catch (error) {
      await this.#release(driver)
      throw error
    }
    const handle = createRaftGroup(driver, () =>
      runDetached(() => this.#handOver([driver]).then(() => this.#release(driver))),
    )
    if (!this.#releases.has(driver)) this.#handles.set(driver, handle)
    this.#claims.check(driver)
    this.#directory.wake()
    return handle
  }

  /** Lets waiting calls finish and transfers the leaderships, for at most one election timeout. */
  async #handOver(groups: readonly GroupDriver[]): Promise<void> {
    const { clock, electionTimeoutMs, heartbeatMs } = this.#context.settings
    const deadlineMs = clock.monotonic() + electionTimeoutMs
    for (const group of groups) group.isClosing = true
    while (groups.filter((group) => group.prepareToClose()).length < groups.length) {
      if (clock.monotonic() >= deadlineMs) return
      await sleep(Math.min(5, heartbeatMs), clock)
    }
  }

  #release(driver: GroupDriver): Promise<void> {
    driver.stop(raftError('SETTEE_RAFT_CLOSED', 'it was closed'))
    if (this.#port.groups.get(driver.name) !== driver) return Promise.resolve()
    const release = async (): Promise<void> => {
      await driver.snapshots.close()
      await driver.storage.close()
      this.#port.groups.delete(driver.name)
      this.#releases.delete(driver)
    }
    this.#handles.delete(driver)
    if (!this.#releases.has(driver)) this.#releases.set(driver, release())
    return this.#releases.get(driver)!
  }

  /** Stops the node when a refused connection shows that it serves the wrong cluster. */
  #watchRefusals(): void {
    const { settings, storage, peers } = this.#context
    this.#port.onSuperseded = () => {
      if (this.#isStopping) return
      // Closing the storage waits for this write.
      const identity = withMark(storage.identity, 'superseded', this.clusterId)
      storage.saveIdentity(identity).catch((error: unknown) => settings.log.error(error))
      void this.#stop(describeMark(settings.dir, 'superseded'), false)
    }
    this.#port.onMistaken = (name, address) => {
      const { founders } = storage.identity
      const isAlone = peers.configurations.values().every(({ members }) => members.length <= 1)
      const isFounded = founders.length === 1 && parseClusterId(this.clusterId).history === 0
      if (settings.replace !== true || !isFounded || !isAlone) return
      const message =
        `this node has founded a cluster of its own, but "${name}" at ${address} knows it as a ` +
        'member of another. To replace that member, add the others to members, and start this ' +
        'node with an empty folder; otherwise start it without replace: true'
      void this.#stop(raftError('SETTEE_RAFT_STATE_LOST', message), false)
    }
  }

  #stopForRepair(cause: SetteeError): void {
    const configurations = [...this.#port.peers.configurations.values()]
    if (configurations.some((each) => isIndispensable(each, this.name))) {
      void this.#stop(cannotRepair(cause), false)
      return
    }
    const message = `${cause.message}. Start the node again, and it copies the state from the others`
    void this.#stop(raftError(cause.code as 'SETTEE_RAFT_DAMAGED', message, { cause }), true)
  }

  async #stop(reason: SetteeError | undefined, shouldDiscard: boolean): Promise<void> {
    if (this.#isStopping) return
    this.#isStopping = true
    this.#isClosing = true
    this.#directory.close()
    const { settings, storage, transport, scheduler } = this.#context
    const drivers = [...this.#port.groups.values()]
    const cause = reason ?? raftError('SETTEE_RAFT_CLOSED', 'the node was closed')
    if (reason !== undefined) settings.log.error(reason)
    for (const driver of drivers) driver.stop(cause)
    scheduler.close()
    const steps = [
      () => transport.close(),
      () => storage.close(),
      () => shouldDiscard && this.#discard(),
    ]
    for (const step of steps) {
      try {
        await step()
      } catch (error) {
        settings.log.warn(`node "${this.name}" did not stop cleanly: ${messageOf(error)}`)
      }
    }
    this.#port.groups.clear()
    this.#stopped.resolve(reason)
  }
}
