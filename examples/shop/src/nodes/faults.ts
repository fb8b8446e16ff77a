/**
 * Faults of the control plane nodes. Each lasts until purchases succeed again, and is then removed.
 */
import type { Nodes } from '@settee/cluster/internal/api'
import { sleep } from '@settee/kit'
import { callApi } from '../call-api.ts'
import type { ControlPlane } from '../control-plane.ts'
import { shopError } from '../errors.ts'
import { ProcessFailure } from '../processes.ts'
import type { Check, CheckResults } from '../checks.ts'
import type { ProgressLine } from '../terminal.ts'
import { Gaps } from './gaps.ts'
import { checkPlacement, fetchPlacement, isEven, type Placement } from './partitions.ts'

/**
 * The number of purchases that must start and commit after a fault before the shop counts as
 * recovered.
 */
const recoveryPurchaseCount = 10
const waitLimitMs = 120_000
const pollMs = 100

export class Faults {
  readonly gaps = new Gaps()
  /** Fields for the JSON summary. */
  readonly counts = { nodesKilled: 0, paused: 0, cutOff: 0, restarted: 0, promoted: 0 }
  /** Messages about faults that this machine cannot inject. */
  readonly omissions: string[] = []
  readonly #controlPlane: ControlPlane
  readonly #progress: ProgressLine
  readonly #signal: AbortSignal

  constructor(plane: ControlPlane, progress: ProgressLine, signal: AbortSignal) {
    this.#controlPlane = plane
    this.#progress = progress
    this.#signal = signal
  }

  get checks(): readonly Check[] {
    return this.gaps.all.map(({ what, gapMs }) => [`gap: ${what}`, `${gapMs} ms`, true])
  }

  /** Kills each node once, always choosing the current leader if it has not been killed yet. */
  async killEach(withFirst?: () => Promise<void>): Promise<void> {
    for await (const index of this.#eachNode()) {
      const isFirst = this.counts.nodesKilled === 0
      await this.#injectFault('SIGKILL to', index, async () => {
        await Promise.all([this.#controlPlane.killNode(index), isFirst && withFirst?.()])
        await this.#whenPurchasesSucceed()
        await this.#controlPlane.startNode(index)
      })
      this.counts.nodesKilled++
    }
  }

  /**
   * A rolling restart, as in Kubernetes: the next node stops as soon as the previous node is ready.
   */
  async restartEach(): Promise<void> {
    for await (const index of this.#eachNode()) {
      await this.#injectFault('restart of', index, async () => {
        await this.#controlPlane.stopNode(index, waitLimitMs)
        await this.#controlPlane.startNode(index)
      })
      this.counts.restarted++
    }
  }

  /**
   * Suspends the leader. When it resumes, it still acts as the leader although another node has
   * taken over.
   */
  async pauseLeader(): Promise<void> {
    const index = await this.whenHealthy()
    await this.#injectFault('SIGSTOP to', index, async () => {
      const resume = this.#controlPlane.nodes[index]!.pause()
      await this.#whenPurchasesSucceed().finally(resume)
    })
    this.counts.paused++
  }

  /** Disconnects the leader from its database, the other nodes and all clients. */
  async cutOffLeader(): Promise<void> {
    const { network, networkError } = this.#controlPlane
    if (network === undefined) {
      const why = `that requires Linux, root and iproute2 (${networkError})`
      return void this.omissions.push(`No node was cut off in a network namespace: ${why}`)
    }
    const index = await this.whenHealthy()
    const networkNode = network.networkNodes[index]!
    await this.#injectFault('network cut of', index, async () => {
      await networkNode.setConnected(false)
      await this.#whenPurchasesSucceed().finally(() => networkNode.setConnected(true))
    })
    this.counts.cutOff++
  }

  async promoteStandby(): Promise<void> {
    await this.during('SIGKILL to PostgreSQL, standby promoted', () =>
      this.#controlPlane.pair!.failOver(),
    )
    this.counts.promoted++
  }

  /**
   * Promotes a standby that lacks some commits. The nodes then exit, and this rejects with their
   * error messages.
   */
  async loseCommits(): Promise<never> {
    const { pair, nodes } = this.#controlPlane
    await this.during('replication held back', () => pair!.holdBack())
    this.#progress.log('  ✗ SIGKILL to PostgreSQL, standby promoted')
    await pair!.failOver()
    await this.#until('all nodes to exit, because their journal has lost commits', () =>
      nodes.every(({ lastLine }) => lastLine !== undefined),
    )
    throw new ProcessFailure(nodes.map(({ name, lastLine }) => `${name}: ${lastLine}`).join('\n'))
  }

  /** Runs a fault and attributes downtime to it. Resolves when the shop has fully recovered. */
  async during(what: string, fault: () => Promise<void>): Promise<void> {
    this.#signal.throwIfAborted()
    this.#progress.log(`  ✗ ${what}`)
    const gap = this.gaps.begin(what)
    await fault()
    await this.whenHealthy()
    await this.checkPartitions()
    await this.#whenPurchasesSucceed()
    this.#progress.log(`  ✓ at most ${gap.gapMs} ms without a purchase`)
  }

  /** Waits until all nodes are ready and agree on the leader. Returns the leader's index. */
  async whenHealthy(): Promise<number> {
    const { urls } = this.#controlPlane
    let leader = -1
    await this.#until('all nodes to be ready', async () => {
      const reportedLeaders = await Promise.all(
        urls.map((url) => fetchLeaderAddress(url).catch(() => undefined)),
      )
      leader = urls.findIndex((_, i) =>
        reportedLeaders.every((address) => address === this.#controlPlane.addressOf(i, 'cluster')),
      )
      return leader >= 0
    })
    return leader
  }

  /** Waits until all partitions get work and their leaders are even. One partition has no checks. */
  async checkPartitions(): Promise<CheckResults> {
    const { partitionCount } = this.#controlPlane
    if (partitionCount === 1) return { checks: [], counts: {} }
    let placement!: Placement
    await this.#until('the leaders of the partitions to be even', async () => {
      placement = await fetchPlacement(this.#controlPlane)
      return isEven(placement, partitionCount)
    })
    return checkPlacement(placement, partitionCount)
  }

  async *#eachNode(): AsyncGenerator<number> {
    const remainingNodes = new Set(this.#controlPlane.nodes.keys())
    while (remainingNodes.size > 0) {
      const leader = await this.whenHealthy()
      const index = remainingNodes.has(leader) ? leader : [...remainingNodes][0]!
      remainingNodes.delete(index)
      yield index
    }
  }

  async #injectFault(faultName: string, index: number, fault: () => Promise<void>): Promise<void> {
    const role = index === (await this.whenHealthy()) ? 'the leader' : 'a follower'
    await this.during(`${faultName} node ${index + 1}, ${role}`, fault)
  }

  #whenPurchasesSucceed(): Promise<void> {
    const sinceMs = performance.now()
    return this.#until(
      'purchases',
      () => this.gaps.countBegunAfter(sinceMs) >= recoveryPurchaseCount,
    )
  }

  async #until(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
    const endMs = performance.now() + waitLimitMs
    while (!(await isDone())) {
      this.#signal.throwIfAborted()
      if (performance.now() > endMs) {
        throw shopError(
          'SHOP_NOT_RECOVERED',
          `timed out after ${waitLimitMs / 1000} s waiting for ${what}`,
        )
      }
      await sleep(pollMs)
    }
  }
}

/** Returns the leader's address as this node sees it, or undefined if the node is not ready. */
async function fetchLeaderAddress(url: string): Promise<string | undefined> {
  if (!(await fetch(`${url}/ready`, { method: 'HEAD' })).ok) return undefined
  const { nodes } = await callApi<Nodes>(url, 'cluster/nodes')
  return nodes.find(({ role }) => role === 'leader')?.address
}
