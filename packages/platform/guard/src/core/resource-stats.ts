/**
 * The control plane's statistics of all resources. They are summed over instances and kept in
 * memory for two minutes.
 */
import type { Direction } from '@settee/kit/internal'
import type { ReportResponse, Report } from '../server/report.ts'
import { addCounts, emptyCounts, type SecondCounts } from './figures.ts'
import { maxNameLength } from './limit.ts'
import { QuotaPool } from './quota-pool.ts'
import { fullReportEveryMs } from './reporter.ts'

export const retainedSeconds = 120
export const maxTrackedResources = 5000
/**
 * Extra capacity for resources with a cluster-wide limit, so that such a limit still works when the
 * statistics are full.
 */
const clusterReserve = 5000
/**
 * The counts of a second are shown only after this delay, so that all instances have had time to
 * report them.
 */
const reportingDelayMs = 2000
/** How long the reported state of an instance stays valid. */
const stateTtlMs = 3000
const retentionMs = retainedSeconds * 1000 + fullReportEveryMs

export interface ApplicationName {
  readonly application: string
  readonly namespace: string
}

export interface Application extends ApplicationName {
  readonly resources: Map<string, TrackedResource>
  /** The active rules, as most recently reported by any instance. */
  rules: Report['rules']
  /** The active rules of each instance, by its id. Equal rules are usually the same object. */
  readonly rulesByInstance: Map<
    string,
    { readonly rules: NonNullable<Report['rules']>; readonly atMs: number }
  >
}

export interface TrackedResource {
  readonly direction: Direction
  readonly seconds: Map<number, SecondCounts>
  /** The latest reported state of each instance, by instance id. */
  readonly states: Map<
    string,
    { lastSeenMs: number; runningCount: number; openSinceMs: number | undefined }
  >
  readonly pool: QuotaPool
  lastSeenMs: number
}

export class ResourceStats {
  readonly #applications = new Map<string, Application>()
  #resourceCount = 0
  #lastSweepMs = -Infinity

  get isFull(): boolean {
    return this.#resourceCount >= maxTrackedResources
  }

  applications(nowMs: number): readonly Application[] {
    this.#sweep(nowMs)
    return [...this.#applications.values()]
  }

  find(name: ApplicationName, nowMs: number): Application | undefined {
    this.#sweep(nowMs)
    return this.#applications.get(keyOf(name))
  }

  recordReport(
    name: ApplicationName,
    instance: string,
    report: Report,
    nowMs: number,
  ): ReportResponse {
    const application = this.find(name, nowMs) ?? {
      ...name,
      resources: new Map(),
      rules: undefined,
      rulesByInstance: new Map(),
    }
    this.#applications.set(keyOf(name), application)
    if (report.rules !== undefined) {
      if (JSON.stringify(report.rules) !== JSON.stringify(application.rules))
        application.rules = report.rules
      application.rulesByInstance.set(instance, { rules: application.rules!, atMs: nowMs })
    }
    // Corrects for the instance's clock, which may be wrong by any amount.
    const skewMs = Math.trunc((nowMs - report.nowMs) / 1000) * 1000
    const quotas = report.resources.flatMap((reported) => {
      const resource = this.#findOrTrack(application, reported)
      if (resource === undefined) return []
      const openSinceMs =
        reported.openSinceMs === undefined ? undefined : Math.max(0, reported.openSinceMs + skewMs)
      resource.lastSeenMs = nowMs
      resource.states.set(instance, {
        lastSeenMs: nowMs,
        runningCount: reported.runningCount,
        openSinceMs,
      })
      for (const second of reported.seconds) {
        const at = Math.floor(Math.min(second.at + skewMs, nowMs) / 1000) * 1000
        resource.seconds.set(at, addCounts(resource.seconds.get(at) ?? emptyCounts(at), second))
      }
      const quota = reported.demand && resource.pool.grant(instance, reported.demand, nowMs)
      return quota === undefined ? [] : [{ name: reported.name, ...quota }]
    })
    return { askedMs: report.nowMs, wantsWhole: !application.rulesByInstance.has(instance), quotas }
  }

  #findOrTrack(
    { resources }: Application,
    { name, direction, demand }: Report['resources'][number],
  ) {
    const capacity = maxTrackedResources + (demand === undefined ? 0 : clusterReserve)
    if (!resources.has(name) && this.#resourceCount < capacity && name.length <= maxNameLength) {
      this.#resourceCount++
      const pool = new QuotaPool()
      resources.set(name, { direction, seconds: new Map(), states: new Map(), pool, lastSeenMs: 0 })
    }
    return resources.get(name)
  }

  #sweep(nowMs: number): void {
    if (nowMs - this.#lastSweepMs < 1000) return
    this.#lastSweepMs = nowMs
    for (const [key, { resources, rulesByInstance }] of this.#applications) {
      for (const [id, { atMs }] of rulesByInstance)
        if (nowMs - atMs > retentionMs) rulesByInstance.delete(id)
      for (const [name, { seconds, states, lastSeenMs }] of resources) {
        for (const at of seconds.keys()) if (nowMs - at > retentionMs) seconds.delete(at)
        for (const [id, state] of states)
          if (nowMs - state.lastSeenMs > stateTtlMs) states.delete(id)
        if (nowMs - lastSeenMs > retentionMs && resources.delete(name)) this.#resourceCount--
      }
      if (resources.size === 0) this.#applications.delete(key)
    }
  }
}

export function keyOf({ application, namespace }: ApplicationName): string {
  return JSON.stringify([namespace, application])
}

/** Returns the last `count` seconds, oldest first and without gaps. */
export function lastSeconds(
  { seconds }: TrackedResource,
  count: number,
  nowMs: number,
): SecondCounts[] {
  const lastSecondIndex = Math.floor((nowMs - reportingDelayMs) / 1000)
  return Array.from({ length: count }, (_none, index) => {
    const at = (lastSecondIndex - count + 1 + index) * 1000
    return seconds.get(at) ?? emptyCounts(at)
  })
}

/** Returns the sums of the last `count` seconds, and the current state. */
export function summarize(resource: TrackedResource, count: number, nowMs: number) {
  const seconds = lastSeconds(resource, count, nowMs)
  const states = [...resource.states.values()]
  const { at, rule, ...sums } = seconds.reduce(addCounts, emptyCounts(seconds[0]!.at))
  return {
    ...sums,
    rule,
    runningCount: states.reduce((sum, { runningCount }) => sum + runningCount, 0),
    openCount: states.filter(({ openSinceMs }) => openSinceMs !== undefined).length,
    direction: resource.direction,
    at,
  }
}
