/** What the control plane learns from reports: the traffic, and the policy of each process. */
import type { AppContext, Instance, MetricsAccess, ShownBy } from '@settee/boot/internal'
import { connectedProcessesOf } from '@settee/boot/internal/reports'
import * as v from 'valibot'
import { createLruCache } from '@settee/kit/internal/lru-cache'
import type { InstanceRow } from '../api.ts'
import { isAhead, stampsOf, type PolicyUpdate, type Stamps } from '../core/policy.ts'
import { maxNameLength } from '../core/rule-file.ts'
import type { AccessState } from '../core/state.ts'
import { TrafficTable, type CountedAttempt, type TrafficBatch } from '../core/traffic.ts'
import type { PolicyAccess } from '../policy-access.ts'
import { hashToken } from '../tokens.ts'

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0))
const name = v.pipe(v.string(), v.maxLength(maxNameLength))
const attempt = { caller: name, action: name, resource: name, member: name }

/** @format */
const Report = v.object({
  /** Random, and new for each start of a process. */
  reporterId: name,
  version: count,
  rulesStamp: count,
  credentialsStamp: count,
  mergedStamp: v.optional(count),
  /** Why the process has refused the last update; empty if it has not. */
  problem: name,
  /** A batch is repeated until a response confirms its sequence number. */
  batches: v.array(
    v.object({
      sequence: count,
      overflowCount: count,
      rows: v.array(v.object({ ...attempt, allowed: count, wouldRefuse: count, refused: count })),
    }),
  ),
})
export type Report = ShownBy<typeof Report>

/** Those that providers and the members of a key-value store check. */
const reportedActions: ReadonlySet<string> = new Set(['call', 'readKeys', 'writeKeys'])
const maxTrafficRows = 50_000
/** Twice the connections of the listener for settings. */
const maxReporters = 40_000
/** A process that has not reported in this time after connecting does not have the module. */
const firstReportMs = 5000
/** A reported stamp that is further in the future is not believed. */
const maxStampLeadMs = 10 * 365 * 86_400_000

export class Reports {
  readonly #ctx: AppContext
  readonly #access: PolicyAccess
  readonly #state: AccessState
  readonly #latest = new WeakMap<Instance, Omit<Report, 'batches'>>()
  /** The last batch of each reporter. */
  readonly #sequences = createLruCache<string, number>(maxReporters)
  #traffic: TrafficTable

  constructor(ctx: AppContext, access: PolicyAccess, state: AccessState) {
    this.#state = state
    this.#ctx = ctx
    this.#access = access
    this.#traffic = new TrafficTable(ctx.clock.now(), maxTrafficRows)
  }

  /** Call this when the node becomes the leader, because only the leader receives reports. */
  beginObserving(): void {
    this.#traffic = new TrafficTable(this.#ctx.clock.now(), maxTrafficRows)
  }

  /** Adds the control plane's own checks, and returns all traffic. */
  collectTraffic(): TrafficTable {
    this.#traffic.add(this.#access.permissions.collect(), '', this.#ctx.clock.now())
    return this.#traffic
  }

  /** A node that leads partitions of the scheduler takes its checks, and the leader adds them. */
  readonly trafficCounts = {
    take: (): TrafficBatch | undefined => {
      const batch = this.#access.permissions.collect()
      return batch.rows.length + batch.overflowCount === 0 ? undefined : batch
    },
    add: (batch: TrafficBatch): void => this.#traffic.add(batch, '', this.#ctx.clock.now()),
  }

  receive(input: unknown, from: Instance): PolicyUpdate {
    const { batches, ...report } = v.parse(Report, input)
    const key = `${from.caller?.name} ${report.reporterId}`
    this.#latest.set(from, report)
    for (const { sequence, overflowCount, rows } of batches) {
      if (sequence <= (this.#sequences.get(key) ?? 0)) continue
      this.#sequences.set(key, sequence)
      // The control plane sees all other actions itself. A process could otherwise put any right,
      // such as reading secrets, into a draft.
      const reported = rows.filter((row): row is CountedAttempt => reportedActions.has(row.action))
      const batch = { overflowCount, rows: reported }
      this.#traffic.add(batch, from.caller?.name ?? from.name, this.#ctx.clock.now())
    }
    return { ...this.updateFor(report), sequence: this.#sequences.get(key) }
  }

  /** The response to a process that has these stamps. */
  updateFor(known: Stamps): PolicyUpdate {
    const { metricsToken }: MetricsAccess = this.#ctx
    const metricsTokens = metricsToken?.isEmpty === false ? metricsToken.accepted : []
    return {
      ...this.#state.updateFor(known),
      time: Math.floor(this.#ctx.clock.now()),
      ...(metricsTokens.length > 0 && {
        metricsTokenHashes: metricsTokens.map((one) => hashToken(one.reveal())),
      }),
    }
  }

  /** A stamp that every connected process accepts, even if an earlier leader's clock was fast. */
  nextStamp(): number {
    const now = Math.floor(this.#ctx.clock.now())
    return connectedProcessesOf(this.#ctx).reduce((stamp, { instance }) => {
      const { rulesStamp = 0, credentialsStamp = 0 } = this.#latest.get(instance) ?? {}
      const next = Math.max(rulesStamp, credentialsStamp) + 1
      return next > now + maxStampLeadMs ? stamp : Math.max(stamp, next)
    }, now)
  }

  listInstances(): readonly InstanceRow[] {
    const { identity, clock } = this.#ctx
    const stamps = stampsOf(this.#access.policy)
    return connectedProcessesOf(this.#ctx)
      .filter(({ instance }) => instance.name !== identity.name)
      .map(({ instance, connectedAt, status }) => {
        const { name: application, namespace, id, ip, caller } = instance
        const report = this.#latest.get(instance)
        const stateOf = (): InstanceRow['state'] => {
          // The status arrives together with the first report.
          const isOverdue = status !== undefined || clock.now() - connectedAt > firstReportMs
          if (!report) return isOverdue ? 'unsupported' : 'pending'
          const lost = this.#state.findLost(report)
          if (lost.rules || lost.credentials) return 'ahead'
          if (report.problem !== '') return 'refused'
          return isAhead(stamps, report) ? 'pending' : 'current'
        }
        return {
          application,
          namespace,
          id,
          ip,
          caller: caller?.name ?? null,
          credential: caller?.credential ?? null,
          state: stateOf(),
          version: report?.version ?? null,
          problem: report?.problem ?? '',
        }
      })
  }
}
