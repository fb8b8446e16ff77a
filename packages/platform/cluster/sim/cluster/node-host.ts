/** The machine of a node, as the node and its process see it. */
import type { DurablePosition } from '../../src/core/reading.ts'
import type { Auditor } from './auditor.ts'
import type { DatabaseHosts } from './database-hosts.ts'
import type { Database } from './database.ts'
import type { World } from './world.ts'

export interface NodeHost {
  readonly world: World
  readonly auditor: Auditor
  readonly database: Database
  readonly databaseHosts: DatabaseHosts
  testimony: DurablePosition | undefined
  acceptedLoss: number
  behindUntilMs: number
  readonly disruptedUntilMs: number
  startAfter(downMs: number): void
  /** Kills the process, and starts a new one. */
  restart(): void
  delayMs(): number
  disrupt(forMs: number): void
  pause(forMs: number): void
}
