/** Makes a running scheduler one of several partitions. It knows no sockets and no nodes. */
import { runWithContext, type Access, type Timer } from '@settee/kit/internal'
import type { StateListener } from '../core/state.ts'
import { jobError } from '../errors.ts'
import { startAlignedTimer } from '../server/aligned-timer.ts'
import type { PartitionPeers } from '../server/partition-peers.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { shareIncidents, type ModuleIncident } from '../server/shared-incidents.ts'
import { ClientRequests } from './client-requests.ts'
import type { LedPartitions } from './foreign-load.ts'
import { LayoutFollower } from './layout-follower.ts'
import { LayoutManager } from './layout-manager.ts'
import { Locator } from './locator.ts'
import { MessageRelay } from './message-relay.ts'
import { servePauses } from './pause-all.ts'
import { Pause } from './pause.ts'
import { createPeers } from './peers.ts'
import type { CallPartition, ServiceHandlers } from './services.ts'
import { StatusCollector } from './status-collector.ts'
import { findUndelivered } from './undelivered.ts'

export interface PartitionOptions {
  readonly index: number
  readonly scheduler: Scheduler
  readonly access: Access
  readonly call: CallPartition
  readonly led?: LedPartitions
  /** How many losses of commits an operator has accepted for this journal, or more. Default 0. */
  readonly lossCount?: number
}

const sequencesPerLoss = 10 ** 12
const stepMs = 250
const stepsPerSweep = 4

export class Partition {
  readonly index: number
  readonly scheduler: Scheduler
  readonly services: ServiceHandlers
  readonly locator: Locator
  readonly relay: MessageRelay
  readonly pause: Pause
  readonly collector: StatusCollector
  /** In partition 0, it includes those of the others. */
  readonly listIncidents: () => ModuleIncident[]
  /** Only in partition 0. */
  readonly manager: LayoutManager | undefined
  readonly peers: PartitionPeers
  readonly #listener: StateListener = {
    onJob: (job) => this.manager?.noteJob(job),
    onMessage: (name) => this.relay.add(name),
    onLayoutApplied: () => queueMicrotask(() => this.locator.prefetch()),
  }
  #timer: Timer | undefined
  #stepCount = 0

  /** Call this after the scheduler has started. */
  constructor({ index, scheduler, access, call, led, lossCount = 0 }: PartitionOptions) {
    this.index = index
    this.scheduler = scheduler
    this.pause = new Pause(scheduler.clock)
    servePauses(scheduler, this.pause)
    this.locator = new Locator(scheduler, call)
    this.relay = new MessageRelay(scheduler, this.locator, call, this.pause)
    this.manager = index === 0 ? new LayoutManager(scheduler, call, this.pause) : undefined
    this.collector = new StatusCollector(scheduler, call)
    this.listIncidents = shareIncidents(scheduler, 'partition', () =>
      findUndelivered(scheduler.state.partition, this.relay.problems, scheduler.now),
    )
    const follower = new LayoutFollower(scheduler, index, this.pause)
    this.services = {
      ...this.locator.services,
      ...this.relay.services,
      ...this.collector.services,
      ...new ClientRequests(scheduler, access, this.locator, call, led).services,
      sync: (request) => follower.sync(request),
      module: ({ name, request }) => {
        const serve = scheduler.services.get(name)
        if (serve !== undefined) return serve(request as never)
        throw jobError(
          'SETTEE_JOB_REFUSED',
          `the leader of partition ${index} does not know the request ${name}`,
        )
      },
    }
    this.peers = createPeers(this, call)
    scheduler.state.listeners.add(this.#listener)
    // A receiver would take a new message with the number of a lost one for a repetition.
    const lastSequence = lossCount * sequencesPerLoss
    if (lastSequence > (scheduler.state.partition?.lastSequence ?? Infinity))
      scheduler.writer.decide('skip', { lastSequence })
    this.relay.start()
    this.manager?.start()
    this.#timer = runWithContext({}, () => scheduler.clock.after(0, this.#step))
  }

  stop(): void {
    this.#timer?.cancel()
    this.scheduler.state.listeners.delete(this.#listener)
    this.relay.stop()
    this.manager?.stop()
  }

  readonly #step = (): void => {
    this.#timer = startAlignedTimer(this.scheduler.clock, stepMs, this.#step)
    this.manager?.step(true)
    if (this.#stepCount++ % stepsPerSweep > 0 || this.scheduler.state.partition === undefined)
      return
    if (this.index === 0) this.collector.collect()
    this.relay.sweep()
    this.locator.prefetch()
  }
}
