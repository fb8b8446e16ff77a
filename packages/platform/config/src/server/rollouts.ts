/**
 * Runs the rollouts. Once a second, it gathers evidence and acts on the verdict of the health gate.
 * The evidence is kept only in memory, so after a restart the current step is monitored again for
 * its full duration.
 */
import type { AppContext, Traffic } from '@settee/boot/internal'
import { isSetteeError } from '@settee/kit/internal'
import { chooseMembers, chooseBaseline, isInRollout } from '../core/rollout.ts'
import { addTraffic } from '../core/traffic.ts'
import { isEligible, evaluateStep, memberIdOf } from '../core/rollout.ts'
import { noTraffic } from '../core/traffic.ts'
import type { Evidence, Plan, Rollout, Verdict } from '../core/rollout.ts'
import { idOf, type Document, type RolloutUpdate, type PublishCommand } from '../core/store.ts'
import { refused } from '../errors.ts'
import type { ConfigMetrics } from '../metrics.ts'
import { describeRolloutEnd } from './change-log.ts'
import type { DurableStore } from './durable-store.ts'
import { describeRefusal, stateOf, type InstanceTracker, type Session } from './instance-tracker.ts'

/**
 * The observations of this process during one step. Time is counted in ticks, so that time during
 * which the process was paused is excluded.
 */
interface StepMonitor {
  readonly version: number
  readonly step: number
  /**
   * Each session's traffic counters at the last tick. Only the increase since then is added to the
   * evidence.
   */
  readonly countedTraffic: WeakMap<Session, Traffic>
  /** Members that have shut down cleanly. */
  readonly departedIds: Set<string>
  missingMs: ReadonlyMap<string, number>
  elapsedMs: number
  memberTraffic: Traffic
  nonMemberTraffic: Traffic
  baseline: Traffic
  verdict: Verdict
  isBusy: boolean
}

export const tickMs = 1000

export class Rollouts {
  readonly #monitors = new Map<string, StepMonitor>()
  readonly #pendingProbes = new WeakSet<Session>()
  readonly #ctx: AppContext
  readonly #store: DurableStore
  readonly #tracker: InstanceTracker
  readonly #metrics: ConfigMetrics

  constructor(
    ctx: AppContext,
    store: DurableStore,
    tracker: InstanceTracker,
    metrics: ConfigMetrics,
  ) {
    this.#ctx = ctx
    this.#store = store
    this.#tracker = tracker
    this.#metrics = metrics
  }

  monitorOf({ key, rollout }: Document): StepMonitor | undefined {
    const monitor = this.#monitors.get(idOf(key))
    return monitor?.version === rollout?.version && monitor?.step === rollout?.step
      ? monitor
      : undefined
  }

  /** Returns the initial state of a rollout that would start now. */
  prepare({ key, versions }: Document, plan: Plan): PublishCommand['rollout'] {
    if (plan.steps.some((percent, index) => percent <= (plan.steps[index - 1] ?? 0))) {
      throw refused(
        `the steps must be in rising order, such as 10,50,100, not ${plan.steps.join(',')}`,
      )
    }
    const sessions = this.#tracker.sessionsOf(key)
    const instances = sessions.map(({ instance }) => instance)
    if (!instances.some((one) => isEligible(plan, one))) {
      throw refused(
        `none of the ${instances.length} instances of "${key.dataId}" is eligible for the rollout`,
      )
    }
    const version = (versions.at(-1)?.version ?? 0) + 1
    return {
      plan,
      members: chooseMembers({ version, plan, step: 0, members: [] }, instances),
      before: sessions.reduce(
        (sum, one) => addTraffic(sum, one.trafficByMinute[0], one.traffic),
        noTraffic,
      ),
    }
  }

  advance(document: Document, rollout: Rollout, skipRemainingSteps = false): Promise<Document> {
    const step = rollout.step + 1
    if (skipRemainingSteps || step === rollout.plan.steps.length)
      return this.end(document, 'released', '')
    const members = this.#chooseMembers(document, { ...rollout, step })
    const baselineTraffic = addTraffic(
      rollout.before,
      noTraffic,
      this.monitorOf(document)?.nonMemberTraffic ?? noTraffic,
    )
    return this.#commitMove(document, {
      step,
      members,
      before: baselineTraffic,
      since: this.#ctx.clock.now(),
    })
  }

  async end(document: Document, state: Rollout['state'], reason: string): Promise<Document> {
    const since = this.#ctx.clock.now()
    const updatedDocument = await this.#commitMove(document, { state, reason, since, members: [] })
    this.#metrics.rolloutsEnded(state).add()
    return updatedDocument
  }

  /** The reason and the time of the rollback stay. */
  acknowledge(document: Document): Promise<Document> {
    return this.#commitMove(document, { state: 'aborted' })
  }

  onLeave({ program, instance }: Session): void {
    const document = this.#store.get(program.key)
    const { rollout } = document
    if (isInRollout(rollout, instance))
      this.#ensureMonitor(document, rollout).departedIds.add(memberIdOf(instance))
  }

  tick(): void {
    for (const [id, document] of this.#store.documents) {
      const { rollout } = document
      if (rollout === undefined) this.#monitors.delete(id)
      if (rollout?.state !== 'running') continue
      const monitor = this.#ensureMonitor(document, rollout)
      if (monitor.isBusy) continue
      monitor.verdict = evaluateStep(rollout, this.#gatherEvidence(document, rollout, monitor))
      monitor.baseline = chooseBaseline(rollout, monitor.nonMemberTraffic)
      monitor.elapsedMs += tickMs
      monitor.isBusy = true
      this.#tracker.version++
      void this.#actOnVerdict(document, rollout, monitor.verdict)
        .catch((error: unknown) => {
          // A conflict means that an operator acted first. After any other error, the next tick
          // retries.
          if (!isSetteeError(error, 'SETTEE_CONFIG_CONFLICT')) this.#ctx.log.warn(error)
        })
        .finally(() => (monitor.isBusy = false))
    }
  }

  #ensureMonitor(
    document: Document,
    { version, step, before: baselineTraffic }: Rollout,
  ): StepMonitor {
    const previousMonitor = this.#monitors.get(idOf(document.key))
    const monitor = this.monitorOf(document) ?? {
      version,
      step,
      countedTraffic: new WeakMap(),
      departedIds: previousMonitor?.version === version ? previousMonitor.departedIds : new Set(),
      missingMs: new Map(),
      elapsedMs: 0,
      memberTraffic: noTraffic,
      nonMemberTraffic: noTraffic,
      baseline: baselineTraffic,
      verdict: { kind: 'holding', reason: '' },
      isBusy: false,
    }
    this.#monitors.set(idOf(document.key), monitor)
    return monitor
  }

  #gatherEvidence(document: Document, rollout: Rollout, monitor: StepMonitor): Evidence {
    const responsiveIds = new Set<string>()
    let refusal: string | undefined
    for (const session of this.#tracker.sessionsOf(document.key)) {
      const { instance, traffic, trafficAtResponse } = session
      const state = stateOf(document, session)
      const countedTraffic = monitor.countedTraffic.get(session)
      if (!isInRollout(rollout, instance)) {
        monitor.nonMemberTraffic = addTraffic(
          monitor.nonMemberTraffic,
          countedTraffic ?? traffic,
          traffic,
        )
      } else if (state === 'applied') {
        const from =
          countedTraffic && countedTraffic.callCount > trafficAtResponse.callCount
            ? countedTraffic
            : trafficAtResponse
        monitor.memberTraffic = addTraffic(monitor.memberTraffic, from, traffic)
        if (this.#probe(session)) responsiveIds.add(memberIdOf(instance))
      } else if (state === 'refused') refusal ??= describeRefusal(session, session.refusal)
      monitor.countedTraffic.set(session, traffic)
    }
    const missing = rollout.members
      .filter((id) => !responsiveIds.has(id) && !monitor.departedIds.has(id))
      .map((id) => ({ id, forMs: (monitor.missingMs.get(id) ?? 0) + tickMs }))
      .toSorted((a, b) => b.forMs - a.forMs)
    monitor.missingMs = new Map(missing.map(({ id, forMs }) => [id, forMs]))
    return { ...monitor, appliedCount: responsiveIds.size, refusal, missing: missing[0] }
  }

  /**
   * Sends the instance a probe, because a hung process keeps its connection open and reports no
   * error.
   * @returns whether the instance has responded to the previous probe.
   */
  #probe(session: Session): boolean {
    const wasResponsive = !this.#pendingProbes.has(session)
    this.#pendingProbes.add(session)
    session.link.request('check', {}).then(({ traffic }) => {
      session.traffic = traffic
      this.#pendingProbes.delete(session)
    }, this.#ctx.log.debug)
    return wasResponsive
  }

  async #actOnVerdict(
    document: Document,
    rollout: Rollout,
    { kind, reason }: Verdict,
  ): Promise<void> {
    if (kind === 'harmful') {
      await this.#logChange(await this.end(document, 'takenBack', reason), reason)
    } else if (kind === 'healthy' && !rollout.plan.manual) {
      const updatedDocument = await this.advance(document, rollout)
      if (updatedDocument.version === rollout.version)
        await this.#logChange(updatedDocument, 'every step was healthy')
    } else {
      const members = this.#chooseMembers(document, rollout)
      if (members.join() !== rollout.members.join()) await this.#commitMove(document, { members })
    }
  }

  /**
   * Writes the change log entry. An operator's change is logged before it is made, but this entry
   * is written afterwards, so that a failing change log cannot block a rollback.
   */
  async #logChange(document: Document, why: string): Promise<void> {
    const { dataId: application, namespace } = document.key
    const end = describeRolloutEnd(document)
    const { message } = end
    const isTakenBack = document.rollout!.state === 'takenBack'
    this.#ctx.log[isTakenBack ? 'warn' : 'info'](`${message}: ${why}`)
    const method = isTakenBack ? 'abort' : 'advance'
    const request = { application, namespace }
    await this.#ctx.changes.record(
      { by: 'health gate', why, module: 'config', method, request, message },
      async () => ({ result: null, end }),
    )
  }

  #chooseMembers({ key }: Document, rollout: Rollout): readonly string[] {
    const departedIds = this.#monitors.get(idOf(key))?.departedIds
    const members = rollout.members.filter((id) => departedIds?.has(id) !== true)
    const instances = this.#tracker.sessionsOf(key).map(({ instance }) => instance)
    return chooseMembers({ ...rollout, members }, instances)
  }

  #commitMove({ key, rollout }: Document, to: RolloutUpdate['to']): Promise<Document> {
    const { version, step } = rollout!
    return this.#store.commit({ kind: 'move', key, version, step, to })
  }
}
