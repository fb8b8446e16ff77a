/** What outlives a node: its folder, its options, its network, and what starts it again. */
import type { Testimony } from '../../src/core/reading.ts'
import type { Auditor } from './auditor.ts'
import type { Database } from './database.ts'
import { Node } from './node.ts'
import type { World } from './world.ts'

export class Host {
  readonly world: World
  readonly auditor: Auditor
  readonly database: Database
  node: Node
  testimony: Testimony | undefined
  acceptedLoss = 0
  cutUntilMs = 0
  slowUntilMs = 0
  behindUntilMs = 0
  /** Until then it is not healthy. */
  troubledUntilMs = 0
  readonly #name: string
  #life = 1

  constructor(name: string, world: World, auditor: Auditor, database: Database) {
    this.#name = name
    this.world = world
    this.auditor = auditor
    this.database = database
    this.node = new Node(this, `${name}1`)
  }

  startAfter(downMs: number): void {
    this.world.queue.after(
      downMs,
      () => (this.node = new Node(this, `${this.#name}${++this.#life}`)),
    )
  }

  /** One way to or from the database. What is sent into a partition arrives when that heals. */
  delayMs(): number {
    const { chance, nowMs } = this.world
    return (
      Math.max(this.cutUntilMs - nowMs, 0) + chance.between(0.1, nowMs < this.slowUntilMs ? 500 : 3)
    )
  }

  trouble(forMs: number): void {
    this.troubledUntilMs = Math.max(this.troubledUntilMs, this.world.nowMs + forMs)
  }

  pause(forMs: number): void {
    this.trouble(forMs)
    this.node.freezer.freeze(forMs)
  }
}
