/** Replaces the outdated pods of a StatefulSet, one at a time and followers first. */
import { cliError } from '@settee/boot/internal/cli'
import { messageOf, sleep } from '@settee/kit/internal'
import { chooseStep, type UpgradeStep } from './upgrade-step.ts'
import { viewPods, type Nodes } from './view-pods.ts'

export interface UpgradeOptions extends Nodes {
  /** How long the cluster may take to be healthy, at first and after each replacement. */
  readonly nodeTimeoutMs: number
  readonly pollMs: number
  readonly log: (line: string) => void
}

/**
 * Resolves when all pods are up to date, ready and in sync.
 * @throws SETTEE_CLI_REFUSED if that takes too long; the remaining pods then keep running.
 */
export async function upgradeNodes(options: UpgradeOptions): Promise<void> {
  const { pollMs, log } = options
  const replaced = new Set<string>()
  let deadline = performance.now() + options.nodeTimeoutMs
  let lastReason = ''
  for (; ; await sleep(pollMs)) {
    const step = await takeStep(options, replaced).catch((error: unknown): UpgradeStep => ({
      kind: 'wait',
      reason: messageOf(error),
    }))
    if (step.kind === 'done') {
      return log(`All nodes are up to date, ready and in sync. Pods replaced: ${replaced.size}.`)
    }
    if (step.kind === 'replace') {
      log(`Replacing ${step.pod}, which is ${step.role}.`)
      deadline = performance.now() + options.nodeTimeoutMs
    } else if (performance.now() > deadline) {
      throw cliError(
        'SETTEE_CLI_REFUSED',
        `the upgrade has stopped, because after ${options.nodeTimeoutMs / 1000} s ${step.reason}. ` +
          `Pods replaced: ${[...replaced].join(', ') || 'none'}. ` +
          'Read the log of the pod, and then run helm rollback, or helm upgrade again',
      )
    } else if (step.reason !== lastReason) {
      log(`Waiting: ${(lastReason = step.reason)}.`)
    }
  }
}

async function takeStep(nodes: Nodes, replaced: Set<string>): Promise<UpgradeStep> {
  const step = chooseStep(await viewPods(nodes))
  if (step.kind !== 'replace') return step
  // With a partition in the StatefulSet's update strategy, a pod would be replaced for ever.
  if (replaced.has(step.pod)) return { kind: 'wait', reason: `${step.pod} is outdated again` }
  await nodes.apiServer.deletePod(step.pod)
  replaced.add(step.pod)
  return step
}
