/** What can happen to the nodes. Each fault lasts until the shop sells again, and is then mended. */
import type { Nodes } from '@settee/cluster/api'
import { sleep } from '@settee/kit'
import { callApi } from '../call-api.ts'
import type { ControlPlane } from '../control-plane.ts'
import { shopError } from '../errors.ts'
import { ProcessFailure } from '../processes.ts'
import type { Check } from '../sale.ts'
import type { ProgressLine } from '../terminal.ts'
import { Gaps } from './gaps.ts'

/** So many purchases that begin after an event have to commit before the next. */
const proofCount = 10
const waitLimitMs = 120_000
const pollMs = 100

export class Faults {
  readonly gaps = new Gaps()
  /** For the JSON line. */
  readonly counts = { nodesKilled: 0, paused: 0, cutOff: 0, restarted: 0, promoted: 0 }
  /** What this machine cannot do. */
  readonly omissions: string[] = []
  readonly #plane: ControlPlane
  readonly #progress: ProgressLine
  readonly #signal: AbortSignal

  constructor(plane: ControlPlane, progress: ProgressLine, signal: AbortSignal) {
    this.#plane = plane
    this.#progress = progress
    this.#signal = signal
  }

  get checks(): readonly Check[] {
    return this.gaps.all.map(({ what, gapMs }) => [`gap: ${what}`, `${gapMs} ms`, true])
  }

  /** The leader first, and again whenever one leads that has not had its turn. */
  async killEach(withFirst?: () => Promise<void>): Promise<void> {
    for await (const index of this.#eachNode()) {
      const isFirst = this.counts.nodesKilled === 0
      await this.#hurt('SIGKILL to', index, async () => {
        await Promise.all([this.#plane.nodes[index]!.kill(), isFirst && withFirst?.()])
        await this.#whenSelling()
        await this.#plane.startNode(index)
      })
      this.counts.nodesKilled++
    }
  }

  /** As an orchestrator does it: the next goes as soon as the last says that it is ready. */
  async restartEach(): Promise<void> {
    for await (const index of this.#eachNode()) {
      await this.#hurt('restart of', index, async () => {
        await this.#plane.nodes[index]!.stop(waitLimitMs)
        await this.#plane.startNode(index)
      })
      this.counts.restarted++
    }
  }

  /** It wakes up in the belief that it leads, when another has long done so. */
  async pauseLeader(): Promise<void> {
    const index = await this.whenWhole()
    await this.#hurt('SIGSTOP to', index, async () => {
      const resume = this.#plane.nodes[index]!.pause()
      await this.#whenSelling().finally(resume)
    })
    this.counts.paused++
  }

  /** From its database, the other nodes and all clients. */
  async cutOffLeader(): Promise<void> {
    const { network, whyNoNetwork } = this.#plane
    if (network === undefined) {
      const why = `that takes Linux, root and iproute2 (${whyNoNetwork})`
      return void this.omissions.push(`No node was cut off in a network namespace: ${why}`)
    }
    const index = await this.whenWhole()
    const seat = network.seats[index]!
    await this.#hurt('network cut of', index, async () => {
      await seat.plug(false)
      await this.#whenSelling().finally(() => seat.plug(true))
    })
    this.counts.cutOff++
  }

  async promoteStandby(): Promise<void> {
    await this.during('SIGKILL to PostgreSQL, standby promoted', () => this.#plane.pair!.failOver())
    this.counts.promoted++
  }

  /** Promotes a standby that lacks purchases. Rejects with the words with which all nodes end. */
  async loseCommits(): Promise<never> {
    const { pair, nodes } = this.#plane
    await this.during('replication held back', () => pair!.holdBack())
    this.#progress.log('  ✗ SIGKILL to PostgreSQL, standby promoted')
    await pair!.failOver()
    await this.#until('the end of all nodes, whose journal has lost commits', () =>
      nodes.every(({ lastLine }) => lastLine !== undefined),
    )
    throw new ProcessFailure(nodes.map(({ name, lastLine }) => `${name}: ${lastLine}`).join('\n'))
  }

  /** Gaps count for this fault from now on. Resolves when all is as before it. */
  async during(what: string, fault: () => Promise<void>): Promise<void> {
    this.#signal.throwIfAborted()
    this.#progress.log(`  ✗ ${what}`)
    const gap = this.gaps.begin(what)
    await fault()
    await this.whenWhole()
    await this.#whenSelling()
    this.#progress.log(`  ✓ at most ${gap.gapMs} ms without a purchase`)
  }

  /** Waits until all nodes are ready and name the same leader. @returns its index. */
  async whenWhole(): Promise<number> {
    const { urls } = this.#plane
    let leader = -1
    await this.#until('all nodes to be ready', async () => {
      const named = await Promise.all(urls.map((url) => askForLeader(url).catch(() => undefined)))
      leader = urls.findIndex((_, i) =>
        named.every((address) => address === this.#plane.addressOf(i, 'cluster')),
      )
      return leader >= 0
    })
    return leader
  }

  async *#eachNode(): AsyncGenerator<number> {
    const left = new Set(this.#plane.nodes.keys())
    while (left.size > 0) {
      const leader = await this.whenWhole()
      const index = left.has(leader) ? leader : [...left][0]!
      left.delete(index)
      yield index
    }
  }

  async #hurt(how: string, index: number, fault: () => Promise<void>): Promise<void> {
    const role = index === (await this.whenWhole()) ? 'the leader' : 'a follower'
    await this.during(`${how} node ${index + 1}, ${role}`, fault)
  }

  #whenSelling(): Promise<void> {
    const sinceMs = performance.now()
    return this.#until('purchases', () => this.gaps.countBegunAfter(sinceMs) >= proofCount)
  }

  async #until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const endMs = performance.now() + waitLimitMs
    while (!(await holds())) {
      this.#signal.throwIfAborted()
      if (performance.now() > endMs) {
        throw shopError('SHOP_NOT_RECOVERED', `waited ${waitLimitMs / 1000} s in vain for ${what}`)
      }
      await sleep(pollMs)
    }
  }
}

/** Undefined while that node is not ready. */
async function askForLeader(url: string): Promise<string | undefined> {
  if (!(await fetch(`${url}/ready`, { method: 'HEAD' })).ok) return undefined
  const { nodes } = await callApi<Nodes>(url, 'cluster/nodes')
  return nodes.find(({ role }) => role === 'leader')?.address
}
