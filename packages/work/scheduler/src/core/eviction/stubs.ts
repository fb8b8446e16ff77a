/** The part of the state that describes evicted firings. */
import { parseJobName } from '../../protocol/job-name.ts'
import { hashCallName, NameIndex } from './name-index.ts'
import type { StubOf } from './stub-page.ts'
import { StubTable } from './stub-table.ts'

/** What another firing has sent to an evicted one. It is delivered by the command `wake`. */
export type Delivery =
  | { readonly kind: 'reply'; readonly at: number; readonly text: string }
  | {
      readonly kind: 'signal'
      readonly at: number
      readonly signal: {
        readonly signalId: string
        readonly text: string
        readonly isAction: boolean
        readonly limits: Record<'maxUnseen' | 'maxLength', number>
      }
      /** The `callName` of the firing that gets the reply. */
      readonly sender: string
      readonly tag: string
    }

interface Inbox<Job> {
  readonly job: Job
  readonly deliveries: Delivery[]
}

export class Stubs<Job extends { readonly name: string }> {
  /** No table is empty. */
  readonly tables = new Map<Job, StubTable<Job>>()
  /** By firing id. */
  readonly inboxes = new Map<number, Inbox<Job>>()
  /** The lists of signal ids that are too long to be written to the journal at each wake. */
  readonly signalIds = new Map<number, readonly number[]>()
  size = 0
  readonly #names = new NameIndex<Job>()

  get(job: Job, id: number): StubOf<Job> | undefined {
    return this.tables.get(job)?.get(id)
  }

  /** Finds the stub of a durable firing by its `familyCallName`, in one job or in any. */
  find(name: string, job?: string): StubOf<Job> | undefined {
    return this.size === 0 ? undefined : this.#names.find(hashCallName(name), job)
  }

  add(stub: StubOf<Job>, name: string): void {
    this.tableOf(stub.job).add(stub, hashCallName(name))
    this.size++
  }

  remove({ job, id }: StubOf<Job>): void {
    const table = this.tables.get(job)!
    table.remove(id)
    this.size--
    if (table.size === 0) this.tables.delete(job)
  }

  /** Returns the job's table, and creates it on first use. */
  tableOf(job: Job): StubTable<Job> {
    if (!this.tables.has(job))
      this.tables.set(
        job,
        new StubTable(job, parseJobName(job.name).isDurable ? this.#names : undefined),
      )
    return this.tables.get(job)!
  }
}
