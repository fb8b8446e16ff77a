/** Decides which pod a rolling upgrade replaces next. This file has no I/O. */

/** What a node reports about itself. */
export interface NodeReport {
  readonly isLeader: boolean
  readonly isFit: boolean
  readonly isInSync: boolean
  /**
   * The number of in-sync replicas of the queue; undefined if the messages are in the database. Only
   * the leader's count is current.
   */
  readonly inSyncCount: number | undefined
}

export interface PodView {
  readonly name: string
  /** Whether the pod has an earlier template than its StatefulSet. */
  readonly isOutdated: boolean
  /**
   * - `absent`: the pod is being deleted or created.
   * - `stopped`: its container does not run.
   * - `closed`: the node runs with its port closed, as when it waits for its journal.
   * - `unknown`: the node gives no report, and may be a leader that is slow.
   * - `unready`, `ready`: the node has reported, and this is the result of its readiness probe.
   */
  readonly state: 'absent' | 'stopped' | 'closed' | 'unknown' | 'unready' | 'ready'
  /** Why the state is not `ready`. */
  readonly problem: string
  readonly report?: NodeReport
}

export type UpgradeStep =
  | { readonly kind: 'done' }
  | { readonly kind: 'wait'; readonly reason: string }
  | { readonly kind: 'replace'; readonly pod: string; readonly role: string }

export function chooseStep(pods: readonly PodView[]): UpgradeStep {
  const outdated = pods.filter(({ isOutdated }) => isOutdated).toReversed()
  const unhealthy = pods.filter((pod) => !isHealthy(pod))
  const broken = outdated.find((pod) => canReplaceBroken(pod, pods))
  if (broken !== undefined) return { kind: 'replace', pod: broken.name, role: broken.problem }
  if (unhealthy.length > 0) return wait(unhealthy.map(describeProblem).join('; '))

  const leaders = pods.filter(({ report }) => report!.isLeader)
  if (leaders.length !== 1) return wait(`${leaders.length} nodes lead`)
  const leader = leaders[0]!
  const { inSyncCount } = leader.report!
  if (inSyncCount !== undefined && inSyncCount < pods.length) {
    return wait(`${inSyncCount} of ${pods.length} replicas of the queue are in sync`)
  }

  const follower = outdated.find((pod) => pod !== leader)
  if (follower !== undefined) return { kind: 'replace', pod: follower.name, role: 'a follower' }
  if (!leader.isOutdated) return { kind: 'done' }
  if (pods.length > 1 && !pods.some((pod) => pod !== leader && pod.report!.isFit)) {
    return wait('no follower is fit to lead; see settee cluster list')
  }
  return { kind: 'replace', pod: leader.name, role: 'the leader' }
}

function isHealthy({ state, report }: PodView): boolean {
  return state === 'ready' && report!.isInSync
}

/**
 * A node that a bad upgrade has broken never gets healthy, so a rollback must not wait for it. It
 * is replaced if that takes nothing away from the cluster.
 */
function canReplaceBroken(pod: PodView, pods: readonly PodView[]): boolean {
  if (pod.state === 'stopped') return true
  const others = pods.filter((other) => other !== pod)
  if (pod.state === 'closed') {
    return others.every(({ isOutdated, state }) => isOutdated || state === 'ready')
  }
  if (pod.state === 'absent' || pod.state === 'ready' || pod.report?.isLeader) return false
  return others.every(isHealthy) && others.some(({ report }) => report!.isLeader)
}

function describeProblem({ name, state, problem }: PodView): string {
  return state === 'ready' ? `the queue replica of ${name} is not in sync` : `${name} is ${problem}`
}

function wait(reason: string): UpgradeStep {
  return { kind: 'wait', reason }
}
