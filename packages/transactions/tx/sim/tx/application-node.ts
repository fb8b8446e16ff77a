/**
 * A simulated application process: the real transaction and resource managers on simulated
 * connections, with databases in AT, TCC, XA and saga mode.
 */
import { runWithContext, silentMeter, silentTracer } from '@settee/kit'
import type {
  BranchPort,
  CoordinatorLink,
  HeldBranches,
  ReservedXids,
  ResourceManager,
  TransactionManager,
} from '@settee/tx/internal'
import {
  asksForConstraintLocks,
  MessageType,
  type RequestMessage,
} from '@settee/tx/internal/protocol'
import type { Chance } from '@settee/sim/chance'
import { SimulatedProcess } from '@settee/sim/simulated-process'
import type { HeldBranchesPorts } from '../../src/client/held-branches.ts'
import type { InternalResourceHost } from '../../src/client/resource.ts'
import type { Begun } from '../../src/client/xid-supply.ts'
import { asksForOffers, withdrawalOffer } from '../../src/protocol/offers.ts'
import { asksToCarry } from '../../src/protocol/carried.ts'
import { releaseLine } from '../../src/protocol/client-release.ts'
import { createAtResource, type AtResource } from './at-resource.ts'
import { constraintUseOf } from './constraint.ts'
import type { CoordinatorNode } from './coordinator-node.ts'
import type { SimulatedDatabase } from './database.ts'
import type { RunLeg } from './local-work.ts'
import { postLockFirst, type LockFirstPlace } from './lock-first.ts'
import type { Operator } from './operator.ts'
import type { Leg } from './plan.ts'
import { createSagaResource, type SagaResource } from './saga-resource.ts'
import { SimulatedLink } from './simulated-link.ts'
import { addTccResource } from './tcc-resource.ts'
import type { World } from './world.ts'
import { addJavaXaResource, addXaResource } from './xa-resource.ts'

const requestTimeoutMs = 3000
const timeouts = { requestTimeoutMs, beginTimeoutMs: 4000, endTimeoutMs: 120_000 }
const group = 'bank_group'

export interface ApplicationOptions {
  readonly applicationId: string
  readonly name: string
  readonly coordinator: CoordinatorNode
  readonly operator: Operator
  /** All databases; each process serves all of them. */
  readonly databases: readonly SimulatedDatabase[]
  readonly chance: Chance
  readonly usesOffers: boolean
  readonly isForwardOnly: (xid: string) => boolean
}

/** The state of the process between one start and its crash. */
interface Incarnation {
  readonly manager: TransactionManager
  readonly xids: ReservedXids
  readonly lockFirstPlaces: readonly LockFirstPlace[]
  readonly at: readonly AtResource[]
  /** By database. */
  readonly legs: readonly Record<Exclude<Leg['mode'], 'AT'>, RunLeg>[]
  readonly saga: SagaResource
  readonly send: (xid: string) => Promise<void>
  readonly holdBranches: (begun: Begun) => HeldBranches | undefined
}

interface Client extends Pick<Incarnation, 'manager' | 'xids'> {
  readonly resources: ResourceManager
  readonly managerLink: SimulatedLink
  readonly resourceLink: SimulatedLink
}

export class ApplicationNode {
  readonly process: SimulatedProcess
  readonly #world: World
  readonly #options: ApplicationOptions
  /** For each transaction that runs here, the branches that have not succeeded yet. */
  readonly #holds = new Map<string | undefined, { count: number; canWithdraw: boolean }>()
  readonly #heldBranches = new Map<string, HeldBranches | undefined>()
  #incarnation: Incarnation

  constructor(world: World, options: ApplicationOptions) {
    this.#world = world
    this.#options = options
    this.process = new SimulatedProcess(options.name, world.queue)
    this.#incarnation = this.#start()
  }

  get manager(): TransactionManager {
    return this.#incarnation.manager
  }
  get xids(): ReservedXids {
    return this.#incarnation.xids
  }
  get saga(): SagaResource {
    return this.#incarnation.saga
  }

  /** Crashes immediately, abandoning its running transactions. */
  crash(downMs: number): void {
    if (!this.process.isAlive) return
    const { queue, network, trace } = this.#world
    this.process.kill()
    this.#holds.clear()
    this.#heldBranches.clear()
    trace.add('', `${this.process.name} dies`)
    network.processDied(this.process)
    for (const database of this.#options.databases) database.processDied(this.process)
    queue.after(downMs, () => {
      this.process.restart()
      trace.add('', `${this.process.name} is up`)
      this.#incarnation = this.#start()
    })
  }

  /** Phase one of one leg, in the context of its transaction. */
  runLeg(xid: string, leg: Leg, lockWaitMs: number): Promise<void> {
    const { at, legs, lockFirstPlaces } = this.#incarnation
    const { database, postings, mode } = leg
    return runWithContext({ xid }, async () => {
      const [place, posting] = [lockFirstPlaces[database]!, postings[0]!]
      const isKeyed = mode === 'AT' && postings.length === 1 && !constraintUseOf(posting.delta)
      const locksFirst = isKeyed && place.lockFirst.isOffered(xid)
      if (locksFirst && (await postLockFirst(place, xid, posting))) return
      if (mode === 'AT') return (at[database] as AtResource).run(xid, postings, lockWaitMs)
      await legs[database]![mode](xid, postings[0]!.delta)
    })
  }

  send(xid: string): Promise<void> {
    return runWithContext({ xid }, () => this.#incarnation.send(xid))
  }

  /** What `tx.run` does for `holdBranch`. */
  holdBranches(begun: Begun): HeldBranches | undefined {
    const held = this.#incarnation.holdBranches(begun)
    this.#heldBranches.set(begun.xid, held)
    return held
  }

  /** What `tx.run` does for `holdCommit`. */
  async withHolds({ xid, extraData }: Begun, work: () => Promise<void>): Promise<void> {
    const holds = { count: 0, canWithdraw: extraData.includes(withdrawalOffer) }
    this.#holds.set(xid, holds)
    await work().finally(() => this.#holds.delete(xid))
    if (holds.count > 0) throw new Error('a branch holds the commit')
  }

  #hostOf(resources: ResourceManager, port: BranchPort): InternalResourceHost {
    return {
      port,
      clock: this.process.clock,
      random: this.#options.chance.random,
      tracer: silentTracer,
      meter: silentMeter,
      add: (resource) => resources.add(this.#options.operator.sabotage(resource)),
      holdBranch: (branch) => this.#heldBranches.get(branch.xid)?.hold(branch),
      canWithdraw: (xid) => this.#holds.get(xid)?.canWithdraw === true,
      withdrawBranch: (xid, branch) => {
        this.#world.trace.add(xid, `branch ${branch.branchId} withdraws`)
        this.#world.monitor.onWithdrawing(xid, Number(branch.branchId))
        return resources.withdrawBranch(xid, branch)
      },
      holdCommit: (xid) => {
        const holds = this.#holds.get(xid)
        if (holds === undefined) return undefined
        holds.count++
        return () => {
          holds.count--
        }
      },
    }
  }

  #createClient(): Client {
    const { core } = this.#world
    const { applicationId, chance, usesOffers } = this.#options
    const { process } = this
    const identity = {
      version: '2.6.0',
      applicationId,
      transactionServiceGroup: group,
      extraData:
        releaseLine + asksToCarry + asksForConstraintLocks + (usesOffers ? asksForOffers : ''),
    }
    const beforeCall = (request: RequestMessage, link: CoordinatorLink): void =>
      xids.beforeCall(request, link)
    const place = { process, random: chance.random, beforeCall }
    const managerLink = new SimulatedLink({
      ...place,
      registration: () => ({ type: MessageType.RegisterTM, ...identity }),
      dial: (client) => this.#options.coordinator.accept(client, process),
    })
    const resourceLink: SimulatedLink = new SimulatedLink({
      ...place,
      registration: () => ({
        type: MessageType.RegisterRM,
        ...identity,
        resourceIds: resources.resourceIds,
      }),
      onRequest: (message, requestId, frameType, peer) =>
        resources.onRequest(message, requestId, frameType, peer),
      dial: (client) => this.#options.coordinator.accept(client, process),
    })
    const resources: ResourceManager = new core.ResourceManager(resourceLink.asCoordinatorLink(), {
      requestTimeoutMs,
      onWarning: () => {},
    })
    const manager = new core.TransactionManager(managerLink.asCoordinatorLink(), timeouts)
    const xids = new core.ReservedXids(manager, managerLink.asCoordinatorLink(), {
      // A long turn lets other processes and crashes overtake the notice.
      afterTurn: (run) => void process.clock.after(chance.pick([0, 0, 100]), run),
      busyCount: 1,
    })
    return { manager, xids, resources, managerLink, resourceLink }
  }

  #start(): Incarnation {
    const { applicationId, chance, databases, isForwardOnly } = this.#options
    const { process } = this
    const { manager, xids, resources, managerLink, resourceLink } = this.#createClient()
    const port = this.#watch(resources)
    const { core, trace, monitor } = this.#world
    const at = databases.map((database) =>
      createAtResource({
        core,
        database,
        port,
        process,
        random: chance.random,
        onDirty: (xid, text) => monitor.fail('no dirty rows at rollback', text, xid),
      }),
    )
    const host = this.#hostOf(resources, port)
    const places = databases.map((database) => ({ process, database, doubtShare: 0.04 }))
    const legs = places.map((one) => ({
      TCC: addTccResource(host, one),
      XA: addXaResource(host, one),
      JavaXA: addJavaXaResource(host, one),
    }))
    const saga = createSagaResource({
      resourceId: `${applicationId}#${group}`,
      process,
      database: databases[0] as SimulatedDatabase,
      isForwardOnly,
    })
    for (const resource of at) host.add(resource)
    resources.add(saga)
    managerLink.register()
    trace.add('', `${process.name} connects`)
    const lockFirstPlaces = databases.map((database) => {
      const lockFirst = core.createLockFirst(host, process.clock)!
      return { lockFirst, port, process, database, chance }
    })
    const holdBranches = this.#createHolder(manager, resources, resourceLink)
    const send = this.#world.messages.addProducer(host)
    return { manager, xids, lockFirstPlaces, at, legs, saga, holdBranches, send }
  }

  #createHolder(
    manager: TransactionManager,
    resources: ResourceManager,
    link: SimulatedLink,
  ): Incarnation['holdBranches'] {
    const { core, queue, messages } = this.#world
    const watchedResources: HeldBranchesPorts['resources'] = {
      findPosition: (branch, applicationData) => resources.findPosition(branch, applicationData),
      registerBranch(branch) {
        messages.fallbacks.add(branch.xid)
        return resources.registerBranch(branch)
      },
    }
    const ports = {
      manager,
      resources: watchedResources,
      link: link.asCoordinatorLink(),
      currentTurn: () => queue.eventCount,
    }
    return (begun) => core.HeldBranches.ifOffered(ports, begun)
  }

  /** The port through which databases register, observed by the monitor. */
  #watch(resources: ResourceManager): BranchPort {
    const { monitor, trace } = this.#world
    return {
      registerBranch: async (registration) => {
        const { xid, resourceId, lockKeys } = registration
        const branchId = await resources.registerBranch(registration)
        trace.add(xid, `branch ${branchId} of ${resourceId} is registered: ${lockKeys}`)
        monitor.onRegistered(xid, { branchId: Number(branchId), resourceId, lockKeys })
        return branchId
      },
      reportBranch: (xid, branch) => {
        trace.add(xid, `branch ${branch.branchId} is reported with status ${branch.status}`)
        return resources.reportBranch(xid, branch)
      },
      isLockable: (xid, resourceId, lockKeys) => resources.isLockable(xid, resourceId, lockKeys),
    }
  }
}
