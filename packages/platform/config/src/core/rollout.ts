/**
 * Decides which instances get a version during a rollout, and whether that version is healthy.
 *
 *     step 10 % ─ healthy ─► step 50 % ─ healthy ─► … ─► published to all
 *         ├─ harmful ─► rolled back
 *         └─ unproven (too little evidence) ─► waits
 */
import type { Instance, Traffic } from '@settee/boot/internal'
import { hashText } from '@settee/kit/internal'
import { configCatalog } from '../message-catalog.ts'
import { addTraffic, noTraffic } from './traffic.ts'

/**
 * The options of a rollout; api.ts describes them. The field names are stored in the journal and
 * used in the admin API.
 */
export interface Plan {
  readonly steps: readonly number[]
  /** What the percentages in `steps` refer to: a share of the instances, or of the users. */
  readonly shareOf: 'instances' | 'users'
  readonly atAddresses: string
  readonly withLabels: string
  readonly inZone: string
  readonly holdMs: number
  readonly manual: boolean
  readonly minCalls: number
  readonly maxErrorRise: number
  readonly maxLatencyRise: number
}

export interface Rollout {
  readonly version: number
  readonly plan: Plan
  /**
   * `released`: published to all instances. `takenBack`: rolled back by the health gate. `aborted`:
   * rolled back or acknowledged by an operator. These values are stored in the journal.
   */
  readonly state: 'running' | 'released' | 'takenBack' | 'aborted'
  readonly reason: string
  /** The index of the current step in `plan.steps`. */
  readonly step: number
  readonly since: number
  /**
   * The ids of the instances that received the version. The ids are stored, so that a missing
   * member is still detected after the control plane restarts.
   */
  readonly members: readonly string[]
  /**
   * The baseline traffic, which was served without the new version. It is the traffic of all
   * instances shortly before the rollout, plus the traffic of non-members in the completed steps.
   * The field name is stored in the journal.
   */
  readonly before: Traffic
}

/** Whether the health gate has rolled the version back, and an operator has acknowledged that. */
export function isAcknowledged({ state, reason }: Rollout): boolean {
  return state === 'aborted' && configCatalog.identify(reason)?.code !== 'config.aborted'
}

/** The id under which a rollout knows an instance. A successor has that of its predecessor. */
export function memberIdOf({ id, lineageId }: Instance): string {
  return lineageId ?? id
}

export function isEligible(plan: Plan, instance: Instance): boolean {
  const { id, ip, zone, labels } = instance
  const addresses = splitList(plan.atAddresses)
  const pairs = Object.entries(labels).map(([name, value]) => `${name}=${value}`)
  return (
    (addresses.length === 0 ||
      [ip, id, memberIdOf(instance)].some((one) => addresses.includes(one))) &&
    (plan.inZone === '' || plan.inZone === zone) &&
    splitList(plan.withLabels).every((pair) => pairs.includes(pair))
  )
}

function splitList(text: string): readonly string[] {
  return text.split(',').flatMap((one) => one.trim() || [])
}

type RolloutProgress = Pick<Rollout, 'version' | 'plan' | 'step' | 'members'>

function percentOfInstances({ plan, step }: RolloutProgress): number {
  return plan.shareOf === 'users' ? 100 : plan.steps[step]!
}

export function isInRollout(rollout: Rollout | undefined, instance: Instance): rollout is Rollout {
  if (rollout?.state !== 'running') return false
  if (percentOfInstances(rollout) === 100) return isEligible(rollout.plan, instance)
  return rollout.members.includes(memberIdOf(instance))
}

/**
 * Adds members until they make up the percentage of the current step. The number of members is
 * rounded up, so 10 % of three instances is always one instance. A missing member is not replaced,
 * so that a value that crashes processes does not spread to one instance after another.
 */
export function chooseMembers(
  progress: RolloutProgress,
  instances: readonly Instance[],
): readonly string[] {
  const members = new Set(progress.members)
  const eligibleIds = instances.filter((one) => isEligible(progress.plan, one)).map(memberIdOf)
  const nonMembers = [...new Set(eligibleIds).difference(members)]
  const targetCount = Math.ceil(
    ((members.size + nonMembers.length) * percentOfInstances(progress)) / 100,
  )
  if (targetCount <= members.size) return progress.members
  const rankedCandidates = nonMembers
    .map((id) => ({ id, rank: hashText(`${progress.version}${id}`) }))
    .toSorted((a, b) => (a.rank < b.rank ? -1 : 1))
  return [...members, ...rankedCandidates.slice(0, targetCount - members.size).map(({ id }) => id)]
}

/** The observations of one step. */
export interface Evidence {
  /** How long the step has been monitored, in ms. */
  readonly elapsedMs: number
  /** The traffic of the instances that have the new version. */
  readonly memberTraffic: Traffic
  readonly nonMemberTraffic: Traffic
  readonly appliedCount: number
  readonly refusal: string | undefined
  /** The member that has been disconnected or unresponsive for the longest time. */
  readonly missing: { readonly id: string; readonly forMs: number } | undefined
}

export interface Verdict {
  /**
   * `holding`: the step is still being monitored. `unproven`: the step has lasted long enough, but
   * there is too little evidence that the version is healthy.
   */
  readonly kind: 'holding' | 'unproven' | 'healthy' | 'harmful'
  readonly reason: string
}

/** How long a member may be missing, in ms; enough for several attempts to reconnect. */
const maxMissingMs = 15_000
/**
 * The smallest rise of the mean latency that can be harmful, in ms. A smaller rise is treated as
 * noise.
 */
const minLatencyRiseMs = 5
/**
 * The number of calls that is required to evaluate latency before the end of a step. With fewer
 * calls, a single pause distorts the mean.
 */
const minCallsForEarlyLatencyCheck = 500

/**
 * Returns the baseline traffic. The current traffic of non-members is preferred, because they run
 * under the same conditions as the members. If they have served too few calls, the traffic from
 * before this step is used.
 */
export function chooseBaseline(
  { plan, before: earlierTraffic }: Rollout,
  nonMemberTraffic: Traffic,
): Traffic {
  return nonMemberTraffic.callCount >= Math.max(1, plan.minCalls)
    ? nonMemberTraffic
    : earlierTraffic
}

/** The health gate: evaluates the current step of a rollout. */
export function evaluateStep(rollout: Rollout, evidence: Evidence): Verdict {
  const { plan, step } = rollout
  const { memberTraffic, refusal, missing } = evidence
  if (refusal !== undefined) return { kind: 'harmful', reason: refusal }
  if (missing !== undefined && missing.forMs >= maxMissingMs) {
    return {
      kind: 'harmful',
      reason: configCatalog.format('config.instanceLost', { id: missing.id }),
    }
  }
  // In a rollout by users, the measured traffic includes users who do not get the new version. The
  // call count and the allowed rises are therefore scaled by the share of users who get it.
  const userShare = plan.shareOf === 'users' ? plan.steps[step]! / 100 : 1
  const baseline = chooseBaseline(rollout, evidence.nonMemberTraffic)
  const hasHoldElapsed = evidence.elapsedMs >= plan.holdMs
  const callCount = Math.floor(memberTraffic.callCount * userShare)
  const errorVerdict = evaluateErrors(memberTraffic, baseline, plan.maxErrorRise * userShare)
  if (errorVerdict?.kind === 'harmful') return errorVerdict
  if (callCount >= plan.minCalls && (hasHoldElapsed || callCount >= minCallsForEarlyLatencyCheck)) {
    const latencyVerdict = evaluateLatency(memberTraffic, baseline, plan.maxLatencyRise * userShare)
    if (latencyVerdict !== undefined) return latencyVerdict
  }
  if (missing !== undefined) {
    return {
      kind: 'holding',
      reason: configCatalog.format('config.waitingForInstance', { id: missing.id }),
    }
  }
  if (!hasHoldElapsed)
    return { kind: 'holding', reason: configCatalog.format('config.stepMonitored') }
  if (evidence.appliedCount === 0) {
    return { kind: 'unproven', reason: configCatalog.format('config.notApplied') }
  }
  if (callCount < plan.minCalls) {
    const reason = configCatalog.format('config.tooFewCalls', {
      count: callCount,
      minCalls: plan.minCalls,
    })
    return { kind: 'unproven', reason }
  }
  return errorVerdict ?? { kind: 'healthy', reason: configCatalog.format('config.stepHealthy') }
}

function evaluateErrors(
  memberTraffic: Traffic,
  baseline: Traffic,
  maxRise: number,
): Verdict | undefined {
  const [memberMean, baselineMean] = [
    meanOf(memberTraffic, 'errorCount'),
    meanOf(baseline, 'errorCount'),
  ]
  if ((memberMean - baselineMean) * 100 <= maxRise) return undefined
  // A two-proportion test: the rise is significant if the number of extra errors exceeds three
  // standard deviations plus two. If the baseline has no calls, its error rate is assumed to be 0.
  const pooledErrorRate = meanOf(addTraffic(memberTraffic, noTraffic, baseline), 'errorCount')
  const varianceFactor = 1 + memberTraffic.callCount / (baseline.callCount || Infinity)
  const deviation = Math.sqrt(
    pooledErrorRate * (1 - pooledErrorRate) * memberTraffic.callCount * varianceFactor,
  )
  const isSignificant = (memberMean - baselineMean) * memberTraffic.callCount > 3 * deviation + 2
  const reason = configCatalog.format('config.errorsRose', {
    baseline: (baselineMean * 100).toFixed(1),
    current: (memberMean * 100).toFixed(1),
  })
  return { kind: isSignificant ? 'harmful' : 'unproven', reason }
}

function evaluateLatency(
  memberTraffic: Traffic,
  baseline: Traffic,
  maxRise: number,
): Verdict | undefined {
  const [memberMean, baselineMean] = [meanOf(memberTraffic, 'sumMs'), meanOf(baseline, 'sumMs')]
  const allowedRiseMs = Math.max(minLatencyRiseMs, (baselineMean * maxRise) / 100)
  if (baseline.callCount === 0 || memberMean - baselineMean <= allowedRiseMs) return undefined
  const reason = configCatalog.format('config.latencyRose', {
    baseline: baselineMean.toFixed(1),
    current: memberMean.toFixed(1),
  })
  return { kind: 'harmful', reason }
}

function meanOf(traffic: Traffic, field: keyof Traffic): number {
  return traffic[field] / Math.max(1, traffic.callCount)
}
