/** Measures how much of its CPU time and memory this process uses. */
import { totalmem } from 'node:os'
import { performance } from 'node:perf_hooks'
import { getHeapStatistics } from 'node:v8'
import type { NodeLoad } from '../core/load-planner.ts'
import { readCpuQuota } from './cpu-quota.ts'

/** Totals since the start of the process. */
export interface CpuTimes {
  readonly elapsedMs: number
  /** How long the event loop has waited for events. */
  readonly idleMs: number
  readonly mainThreadMs: number
  readonly allThreadsMs: number
}

const minIdleShare = 0.05
/** A container's limits can change while it runs. */
const samplesPerLimits = 10
/** The figures are rounded, because a node sends its report to all others at each change. */
const cpuSteps = 20
const memoryStepBytes = 8 * 2 ** 20

export class LoadMeter {
  #limits = readLimits()
  #times = readCpuTimes()
  #sampleCount = 0
  #cpuShare = 0
  load: NodeLoad = this.#buildLoad()

  /** Updates `load`. The time since the last call weighs as much as all before it. */
  sample(): void {
    if (++this.#sampleCount % samplesPerLimits === 0) this.#limits = readLimits()
    const times = readCpuTimes()
    this.#cpuShare = (this.#cpuShare + computeCpuShare(this.#times, times, this.#limits.cores)) / 2
    this.#times = times
    this.load = this.#buildLoad()
  }

  #buildLoad(): NodeLoad {
    const heap = getHeapStatistics()
    const usedBytes = heap.used_heap_size + heap.external_memory
    const otherBytes = process.memoryUsage.rss() - heap.total_physical_size - heap.external_memory
    const roomBytes = this.#limits.memoryBytes - Math.max(otherBytes, 0)
    return {
      cpuShare: Math.floor(cpuSteps * this.#cpuShare) / cpuSteps,
      memoryBytes: roundBytes(usedBytes),
      maxMemoryBytes: roundBytes(Math.min(heap.heap_size_limit, roomBytes)),
    }
  }
}

/** Returns the main thread's part of a core or the process's part of its quota, whichever is higher. */
export function computeCpuShare(from: CpuTimes, to: CpuTimes, quotaCores = Infinity): number {
  const elapsedMs = to.elapsedMs - from.elapsedMs
  if (elapsedMs <= 0) return 0
  const shareOf = (name: keyof CpuTimes): number => (to[name] - from[name]) / elapsedMs
  // A thread that is hardly ever idle uses all that other processes leave to it.
  if (shareOf('idleMs') < minIdleShare) return 1
  return Math.min(Math.max(shareOf('mainThreadMs'), shareOf('allThreadsMs') / quotaCores), 1)
}

function readCpuTimes(): CpuTimes {
  const toMs = ({ user, system }: NodeJS.CpuUsage): number => (user + system) / 1000
  return {
    elapsedMs: performance.now(),
    idleMs: performance.nodeTiming.idleTime,
    mainThreadMs: toMs(process.threadCpuUsage()),
    allThreadsMs: toMs(process.cpuUsage()),
  }
}

function readLimits(): { readonly cores: number | undefined; readonly memoryBytes: number } {
  const memoryBytes = Math.min(process.constrainedMemory() || Infinity, totalmem())
  return { cores: readCpuQuota(), memoryBytes }
}

function roundBytes(sizeBytes: number): number {
  return memoryStepBytes * Math.max(Math.round(sizeBytes / memoryStepBytes), 1)
}
