/** The machine of a node, which survives restarts: its folder, options, network and supervisor. */
import type { DurablePosition } from '../../src/core/reading.ts'
import type { Auditor } from './auditor.ts'
import type { DatabaseHosts } from './database-hosts.ts'
import type { Database } from './database.ts'
import type { NodeHost } from './node-host.ts'
import { Node } from './node.ts'
import { Process } from './process.ts'
import type { World } from './world.ts'

export class Host implements NodeHost {
  readonly world: World
  readonly auditor: Auditor
  readonly database: Database
  readonly databaseHosts: DatabaseHosts
  node: Node
  testimony: DurablePosition | undefined
  acceptedLoss = 0
  cutUntilMs = 0
  slowUntilMs = 0
  behindUntilMs = 0
  /** The host is unhealthy until this time. */
  disruptedUntilMs = 0
  readonly #name: string
  #incarnation = 1

  constructor(
    name: string,
    world: World,
    auditor: Auditor,
    database: Database,
    databaseHosts: DatabaseHosts,
  ) {
    this.#name = name
    this.world = world
    this.auditor = auditor
    this.database = database
    this.databaseHosts = databaseHosts
    this.node = new Node(new Process(this, `${name}1`), `${name}1`)
  }

  /** Starts the next node, in a new process if that of the last one has ended. */
  startAfter(downMs: number): void {
    this.world.queue.after(downMs, () => {
      const id = `${this.#name}${++this.#incarnation}`
      const { process } = this.node
      this.node = new Node(process.hasEnded ? new Process(this, id) : process, id)
    })
  }

  restart(): void {
    this.node.kill(0)
  }

  /**
   * Sends one message to or from the database. During a partition it arrives when the partition
   * heals.
   */
  delayMs(): number {
    const { chance, nowMs } = this.world
    return (
      Math.max(this.cutUntilMs - nowMs, 0) + chance.between(0.1, nowMs < this.slowUntilMs ? 500 : 3)
    )
  }

  disrupt(forMs: number): void {
    this.disruptedUntilMs = Math.max(this.disruptedUntilMs, this.world.nowMs + forMs)
  }

  pause(forMs: number): void {
    this.disrupt(forMs)
    this.node.process.freezer.freeze(forMs)
  }
}
