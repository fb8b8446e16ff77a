/** The parts that run on the leader alone: until this node leads, a stand-in has their ports. */
import type { Membership } from './cluster.ts'
import type { Part, RunningPart } from './module.ts'

/** How the process starts and stops a part. */
export type Life = Pick<Part, 'start' | 'open' | 'close' | 'stop'>

export class LeaderParts {
  readonly #waiting: RunningPart[] = []
  #takeover: Promise<void> | undefined
  #isClosed = false

  /** The life of a part in a cluster. */
  lifeOf(running: RunningPart, membership: Membership): Life {
    const { part } = running
    if (part.leaderPorts === undefined) return part
    const standIn = membership.standIn(part.leaderPorts)
    running.standIn = standIn
    this.#waiting.push(running)
    return {
      start: () => standIn.start(),
      close: async () => {
        this.#isClosed = true
        await this.#takeover?.catch(() => {})
        if (running.standIn === undefined) await part.close?.()
      },
      stop: async () => (running.standIn ?? part).stop?.(),
    }
  }

  /** Starts and opens them, each in its turn. Rejects as they do. */
  takeOver(): Promise<void> {
    return (this.#takeover ??= this.#takeOver())
  }

  async #takeOver(): Promise<void> {
    for (const running of this.#waiting) {
      if (this.#isClosed) return
      await running.standIn?.stop()
      await running.part.start?.()
      running.standIn = undefined
      if (!this.#isClosed) await running.part.open?.()
    }
  }
}
