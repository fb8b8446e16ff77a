/** The control plane's picture of all resources: summed over instances, in memory, for two minutes. */
import type { Direction } from '@settee/kit'
import type { Answer, Report } from '../server/report.ts'
import { addSecond, emptySecond, type Second } from './figures.ts'
import { maxNameLength } from './limit.ts'
import { QuotaPool } from './quotas.ts'
import { wholeEveryMs } from './reporter.ts'

export const keptSeconds = 120
export const maxBoardResources = 5000
/** Further places, so that a limit of the cluster holds however many other resources there are. */
const clusterReserve = 5000
/** A second is shown when all instances can have told it. */
const settleMs = 2000
/** What an instance has said of its state holds so long. */
const stateMs = 3000
const forgetMs = keptSeconds * 1000 + wholeEveryMs

export interface ApplicationName {
  readonly application: string
  readonly namespace: string
}

export interface Application extends ApplicationName {
  readonly resources: Map<string, BoardResource>
  /** In force at the instance that has told them last. */
  rules: Report['rules']
}

export interface BoardResource {
  readonly direction: Direction
  readonly seconds: Map<number, Second>
  /** By instance. */
  readonly states: Map<
    string,
    { heardMs: number; runningCount: number; openSinceMs: number | undefined }
  >
  readonly pool: QuotaPool
  heardMs: number
}

export class Board {
  readonly #applications = new Map<string, Application>()
  #resourceCount = 0
  #sweptMs = -Infinity

  get isFull(): boolean {
    return this.#resourceCount >= maxBoardResources
  }

  applications(nowMs: number): readonly Application[] {
    this.#sweep(nowMs)
    return [...this.#applications.values()]
  }

  find(name: ApplicationName, nowMs: number): Application | undefined {
    this.#sweep(nowMs)
    return this.#applications.get(keyOf(name))
  }

  take(name: ApplicationName, instance: string, report: Report, nowMs: number): Answer {
    const application = this.find(name, nowMs) ?? {
      ...name,
      resources: new Map(),
      rules: undefined,
    }
    this.#applications.set(keyOf(name), application)
    application.rules = report.rules ?? application.rules
    // The clock of an instance may be wrong by any amount.
    const skewMs = Math.trunc((nowMs - report.nowMs) / 1000) * 1000
    const quotas = report.resources.flatMap((told) => {
      const resource = this.#resourceOf(application, told)
      if (resource === undefined) return []
      const openSinceMs =
        told.openSinceMs === undefined ? undefined : Math.max(0, told.openSinceMs + skewMs)
      resource.heardMs = nowMs
      resource.states.set(instance, {
        heardMs: nowMs,
        runningCount: told.runningCount,
        openSinceMs,
      })
      for (const second of told.seconds) {
        const at = Math.floor(Math.min(second.at + skewMs, nowMs) / 1000) * 1000
        resource.seconds.set(at, addSecond(resource.seconds.get(at) ?? emptySecond(at), second))
      }
      const quota = told.demand && resource.pool.lend(instance, told.demand, nowMs)
      return quota === undefined ? [] : [{ name: told.name, ...quota }]
    })
    return { askedMs: report.nowMs, wantsWhole: application.rules === undefined, quotas }
  }

  #resourceOf(
    { resources }: Application,
    { name, direction, demand }: Report['resources'][number],
  ) {
    const most = maxBoardResources + (demand === undefined ? 0 : clusterReserve)
    if (!resources.has(name) && this.#resourceCount < most && name.length <= maxNameLength) {
      this.#resourceCount++
      const pool = new QuotaPool()
      resources.set(name, { direction, seconds: new Map(), states: new Map(), pool, heardMs: 0 })
    }
    return resources.get(name)
  }

  #sweep(nowMs: number): void {
    if (nowMs - this.#sweptMs < 1000) return
    this.#sweptMs = nowMs
    for (const [key, { resources }] of this.#applications) {
      for (const [name, { seconds, states, heardMs }] of resources) {
        for (const at of seconds.keys()) if (nowMs - at > forgetMs) seconds.delete(at)
        for (const [id, state] of states) if (nowMs - state.heardMs > stateMs) states.delete(id)
        if (nowMs - heardMs > forgetMs && resources.delete(name)) this.#resourceCount--
      }
      if (resources.size === 0) this.#applications.delete(key)
    }
  }
}

export function keyOf({ application, namespace }: ApplicationName): string {
  return JSON.stringify([namespace, application])
}

/** The last `count` seconds, the oldest first, without gaps. */
export function lastSeconds({ seconds }: BoardResource, count: number, nowMs: number): Second[] {
  const last = Math.floor((nowMs - settleMs) / 1000)
  return Array.from({ length: count }, (_none, index) => {
    const at = (last - count + 1 + index) * 1000
    return seconds.get(at) ?? emptySecond(at)
  })
}

/** The sum of the last `count` seconds, and how things stand. */
export function summarize(resource: BoardResource, count: number, nowMs: number) {
  const seconds = lastSeconds(resource, count, nowMs)
  const states = [...resource.states.values()]
  const { at, rule, ...sums } = seconds.reduce(addSecond, emptySecond(seconds[0]!.at))
  return {
    ...sums,
    rule,
    runningCount: states.reduce((sum, { runningCount }) => sum + runningCount, 0),
    openCount: states.filter(({ openSinceMs }) => openSinceMs !== undefined).length,
    direction: resource.direction,
    at,
  }
}
