/**
 * Lets a client that reconnects go on where it was. Otherwise it would have to follow a running
 * replay once more, and its commits would not cover the redriven messages that it holds.
 */
import type { Broker } from '@settee/mq/internal/broker'
import type { Member } from './member.ts'

/** Clients send a heartbeat every 30 s. */
const keepMs = 300_000
const maxDepartedCount = 1000

export class Reconnects {
  /** The newest member of each client in each group. */
  readonly #members = new Map<string, Member>()
  /** When members have left, in queue time, oldest first. */
  readonly #departed = new Map<Member, number>()
  readonly #keys = new WeakMap<Member, string>()
  readonly #broker: Broker
  /** By group, when a push consumer may last have lost its connection, oldest first. */
  #interruptions: Map<string, number> | undefined

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** Whether a push consumer may be about to return, with offsets that the group has passed. */
  isExpected(group: string): boolean {
    return this.#openInterruptions().has(group)
  }

  /** Call this for a member's first heartbeat, which names its client. */
  onJoin(member: Member): void {
    this.#openInterruptions()
    const key = `${member.group} ${member.client.id}`
    for (const { topic, topicId, queues } of this.#members.get(key)?.readers.values() ?? []) {
      const reader = member.readerOf(topic)
      reader.topicId ??= topicId
      if (reader.topicId !== topicId) continue
      for (const previous of queues.values())
        if (previous.next >= 0 || previous.hasObsoleteOffset)
          reader.queueOf(previous.queue).resume(previous)
    }
    this.#members.set(key, member)
    this.#keys.set(member, key)
  }

  onLeave(member: Member, nowMs: number): void {
    if (this.#keys.has(member)) this.#departed.set(member, nowMs)
    if (member.hasUnregistered || !member.announcement?.isPush) return
    const interruptions = this.#openInterruptions()
    interruptions.delete(member.group)
    interruptions.set(member.group, nowMs)
  }

  /** Call this every second. */
  review(nowMs: number): void {
    for (const [member, leftMs] of this.#departed) {
      if (nowMs - leftMs < keepMs && this.#departed.size <= maxDepartedCount) break
      const key = this.#keys.get(member)!
      if (this.#members.get(key) === member) this.#members.delete(key)
      this.#departed.delete(member)
    }
    const interruptions = this.#openInterruptions()
    const { maxSubscriptions } = this.#broker.store.limits
    for (const [group, lostMs] of interruptions) {
      if (nowMs - lostMs < keepMs && interruptions.size <= maxSubscriptions) break
      interruptions.delete(group)
    }
  }

  /** A restart interrupts all groups. On a follower, the store opens long after this object is made. */
  #openInterruptions(): Map<string, number> {
    const { state, steadyMs } = this.#broker.store
    return (this.#interruptions ??= new Map(
      state.subscriptions
        .values()
        .filter(({ progress }) => progress !== undefined)
        .map(({ group }) => [group, steadyMs]),
    ))
  }
}
