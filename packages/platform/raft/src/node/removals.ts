/**
 * Finds out whether a group without a leader has removed this node. A leader notifies only the
 * members that it reaches, so a node that was away still has the old members in its log.
 */
import type { NodeContext } from './context.ts'
import type { GroupDriver } from './group-driver.ts'
import { callLeader } from './leader-calls.ts'
import type { Task } from './scheduler.ts'

/** Leaders of every release answer this change, which changes nothing. */
const noChange = { set: [], remove: [], isRepeated: true }

export class Removals implements Task {
  isQueued = false
  dueMs = Infinity
  readonly #node: NodeContext
  readonly #groups = new Set<GroupDriver>()
  #nextRoundMs = 0
  #isAsking = false

  constructor(node: NodeContext) {
    this.#node = node
  }

  /** Call when a group has opened or lost its leader. */
  check(group: GroupDriver): void {
    this.#groups.add(group)
    this.#node.scheduler.wake(this)
  }

  /** Starts the next round without a delay. */
  hurry(): void {
    this.#nextRoundMs = 0
    if (this.#groups.size > 0) this.#node.scheduler.wake(this)
  }

  run(nowMs: number): number {
    for (const group of this.#groups) {
      if (group.isStopped || group.core.leader !== undefined) this.#groups.delete(group)
    }
    if (this.#groups.size === 0 || this.#isAsking) return Infinity
    if (nowMs < this.#nextRoundMs) return this.#nextRoundMs
    this.#nextRoundMs = nowMs + 2 * this.#node.settings.electionTimeoutMs
    void this.#askAll()
    return Infinity
  }

  async #askAll(): Promise<void> {
    this.#isAsking = true
    const members = [...this.#groups].filter((group) => group.hasBeenMember)
    await Promise.all(members.map((group) => this.#ask(group)))
    this.#isAsking = false
    this.#node.scheduler.wake(this)
  }

  async #ask(group: GroupDriver): Promise<void> {
    // After a failure, the next round asks again.
    const answer = await callLeader(group, 'change', noChange).catch(() => undefined)
    if (answer === undefined || group.core.leader !== undefined) return
    group.hasMissedRemoval = answer.index === 0
    group.wake()
  }
}
