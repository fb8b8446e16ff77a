/** The open half messages, and how many of them each owner has. */
import type { Entry } from './entry.ts'
import { Tally } from './tally.ts'
import type { Topic } from './topic.ts'

/** A transactional message of a RocketMQ client, held until its producer commits or rolls back. */
export interface Half {
  readonly topic: Topic
  readonly id: string
  entry: Entry
  /** When to start asking its producers for the outcome, in queue time. */
  readonly checkAtMs: number
  /**
   * The group of a remoting producer; gRPC has none. Snapshots of 0.3.0 lack it, and the first check
   * then takes it from the message.
   */
  group?: string | undefined
}

export function ownerOfHalf({ topic, group }: Pick<Half, 'topic' | 'group'>): string {
  return group === undefined ? `topic "${topic.name}"` : `producer group "${group}"`
}

export class Halves extends Map<string, Half> {
  /** By {@link ownerOfHalf}. */
  readonly counts: Tally = new Tally()

  override set(name: string, half: Half): this {
    this.delete(name)
    this.counts.add(ownerOfHalf(half), 1)
    return super.set(name, half)
  }

  override delete(name: string): boolean {
    const half = this.get(name)
    if (half !== undefined) this.counts.add(ownerOfHalf(half), -1)
    return super.delete(name)
  }

  /** The message must be open. */
  setGroup(half: Half, group: string): void {
    this.counts.add(ownerOfHalf(half), -1)
    half.group = group
    this.counts.add(ownerOfHalf(half), 1)
  }
}
