/** Tells the connected clients which store this node belongs to, and who its members are. */
import { parseClusterId, type RaftNode } from '@settee/raft/internal'
import { jsonReply, type Reply } from '../protocol/messages.ts'
import { describeMembers, type NodeDescription } from '../protocol/node-description.ts'
import type { RangeServer } from './range-server.ts'

export class Announcer {
  /** The names of all members that this node has known since its start. */
  readonly knownNames: Set<string> = new Set()
  readonly #node: RaftNode
  readonly #ranges: RangeServer[] = []
  readonly #listeners = new Set<(reply: Reply) => void>()
  #latest = jsonReply(null)
  #isScheduled = false

  constructor(node: RaftNode) {
    this.#node = node
  }

  add(range: RangeServer): void {
    this.#ranges.push(range)
    const schedule = (): void => {
      if (!this.#isScheduled) queueMicrotask(() => this.#update())
      this.#isScheduled = true
    }
    range.group.onChange(schedule)
    schedule()
  }

  /** Calls `listener` now and after each change. Returns the function that ends this. */
  follow(listener: (reply: Reply) => void): () => void {
    if (this.#isScheduled) this.#update()
    this.#listeners.add(listener)
    listener(this.#latest)
    return () => void this.#listeners.delete(listener)
  }

  #update(): void {
    this.#isScheduled = false
    const groups = this.#ranges.map(({ group }) => group.status())
    for (const { members } of groups) for (const { name } of members) this.knownNames.add(name)
    const { clusterId } = this.#node
    const { origin: storeId, history } = parseClusterId(clusterId)
    const description = { identity: { clusterId, storeId, history }, ...describeMembers(groups) }
    const reply = jsonReply(description satisfies NodeDescription)
    if (reply.json === this.#latest.json) return
    this.#latest = reply
    for (const listener of this.#listeners) listener(reply)
  }
}
