/** What an operator sees of one node: its readiness, incidents and metrics. */
import { getHeapStatistics } from 'node:v8'
import { bootCatalog } from '@settee/boot/internal/messages'
import { DiskWatch } from '@settee/journal/internal'
import { runWithContext } from '@settee/kit/internal'
import type { Clock, Logger, Meter, Timer } from '@settee/kit/internal'
import type { GroupStatus } from '@settee/raft/internal'
import { findFillingRange, OpenIncidents, warningShare } from '../admin/incidents.ts'
import type { Finding, OpenIncident } from '../admin/incidents.ts'
import { metrics } from '../metrics.ts'
import type { KvRangeStatus } from '../types.ts'
import type { RangeServer } from './range-server.ts'

export interface MonitorOptions {
  readonly clock: Clock
  readonly log: Logger
  readonly meter: Meter
  /** The folder of the node. */
  readonly dir: string
}

/** A byte that counts towards a range's limits takes up to this many bytes of the heap. */
const heapFactor = 2
const checkDelayMs = 1000

export class NodeMonitor {
  readonly #options: MonitorOptions
  readonly #ranges: RangeServer[] = []
  readonly #incidents: OpenIncidents
  readonly #disk: DiskWatch
  #timer: Timer | undefined
  #isClosed = false

  constructor(options: MonitorOptions) {
    this.#options = options
    this.#incidents = new OpenIncidents(options.clock, options.log)
    const { dir, meter, log } = options
    this.#disk = new DiskWatch({ dir, meter, log })
  }

  /** Called when the node has opened its folder. */
  start(): void {
    this.#disk.start()
  }

  /** Adds a range that has opened. */
  add(range: RangeServer): void {
    this.#ranges.push(range)
    const { machine, group } = range
    const readers = {
      settee_kv_range_bytes: () => machine.store.sizeBytes,
      settee_kv_range_limit_bytes: () => range.limits.maxRangeBytes,
      settee_kv_keys: () => machine.store.items.size,
      settee_kv_leases: () => machine.store.leases.size,
      settee_kv_locks: () => machine.store.locks.size,
      settee_kv_watches: () => range.watchCount,
      settee_kv_revision: () => machine.store.revision,
      settee_kv_has_leader: () => Number(group.leader !== undefined),
      settee_kv_lag_entries: () => lagOf(group.status()),
    }
    metrics.register(this.#options.meter, readers, { range: String(range.status().range) })
    this.onChange()
  }

  /** Logs new incidents soon, even if nobody reads them. */
  onChange(): void {
    if (this.#timer !== undefined || this.#isClosed) return
    this.#timer = runWithContext({}, () =>
      this.#options.clock.after(checkDelayMs, () => {
        this.#timer = undefined
        this.readIncidents()
      }),
    )
  }

  readIncidents(): readonly OpenIncident[] {
    if (this.#isClosed) return []
    const statuses = this.#ranges.map((range) => range.status())
    const dataBytes = this.#ranges.reduce(
      (sum, { machine: { store } }) => sum + store.sizeBytes + store.history.sizeBytes,
      0,
    )
    this.#incidents.update([
      ...statuses.flatMap(({ range, sizeBytes, limits }) =>
        findFillingRange(range, sizeBytes, limits?.maxRangeBytes ?? Infinity),
      ),
      ...statuses.flatMap(findRangeProblem),
      ...findFillingHeap(dataBytes, getHeapStatistics().heap_size_limit),
    ])
    const { stall } = this.#disk
    return stall ? [{ ...stall, page: '/kv' }, ...this.#incidents.all] : this.#incidents.all
  }

  /** @param maxLag the committed entries that a ready node may lack in one range. */
  findNotReadyReason(maxLag: number): string | undefined {
    if (this.#isClosed) return 'the node is stopping'
    const { stall } = this.#disk
    if (stall) return bootCatalog.format('boot.diskStalled', { seconds: stall.values.seconds })
    const reason = this.#ranges
      .map((range) => explainNotReady(range.status(), maxLag))
      .find((one) => one !== undefined)
    const splitKeys = this.#ranges[0]?.machine.commands?.config.splitKeys
    const isOpen = splitKeys !== undefined && this.#ranges.length > splitKeys.length
    return reason ?? (isOpen ? undefined : 'the node has not opened all ranges')
  }

  close(): void {
    this.#isClosed = true
    this.#disk.stop()
    this.#timer?.cancel()
  }
}

function lagOf({ commitIndex, leaderCommitIndex = 0, appliedIndex }: GroupStatus): number {
  return Math.max(commitIndex, leaderCommitIndex, appliedIndex) - appliedIndex
}

/** Probes have no token, so a reason contains no names or messages. */
function explainNotReady({ range, group }: KvRangeStatus, maxLag: number): string | undefined {
  if (group.role === 'stopped') return `range ${range} has stopped on this node`
  if (group.role === 'outside') return `this node is not a member of range ${range}`
  if (group.leader === undefined) return `range ${range} has no leader that this node can reach`
  if (group.needsSnapshot === true) return `this node needs a snapshot of range ${range}`
  const lag = lagOf(group)
  return lag > maxLag ? `this node is ${lag} entries behind in range ${range}` : undefined
}

function findRangeProblem({ range, group: { problem } }: KvRangeStatus): Finding[] {
  if (problem === undefined) return []
  const message = `range ${range} of the key-value store has a problem on this node: ${problem}`
  return [{ id: `kvProblem/${range}`, kind: 'kvProblem', message, values: { range, problem } }]
}

/** The heap can be full before any range is, if it is smaller than the limits of all ranges need. */
export function findFillingHeap(dataBytes: number, heapBytes: number): Finding[] {
  if (heapFactor * dataBytes < warningShare * heapBytes) return []
  const [neededMiB, heapMiB] = [heapFactor * dataBytes, heapBytes].map((bytes) =>
    Math.round(bytes / 2 ** 20),
  ) as [number, number]
  const message =
    `the data of the key-value store needs up to ${neededMiB} MiB of this node's heap of ` +
    `${heapMiB} MiB; delete keys, or raise --max-old-space-size in NODE_OPTIONS`
  return [{ id: 'kvHeap', kind: 'kvHeap', message, values: { neededMiB, heapMiB } }]
}
