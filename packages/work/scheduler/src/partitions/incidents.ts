/** Finds the partitions that need an operator. */
import type { Incident } from '@settee/boot/internal'
import type { PartitionHost } from '@settee/cluster/internal/partitions'
import type { Clock } from '@settee/kit/internal'
import type { Layout } from '../core/partitions/layout.ts'

interface Source {
  readonly ctx: { readonly clock: Clock }
  readonly host: Pick<PartitionHost, 'directory' | 'hasDatabaseCause'>
  readonly layout: Layout
  findSyncProblem(partition: number): string | undefined
}

type Finding = Pick<Incident, 'kind' | 'message' | 'values'>

/** A shorter problem counts as a restart or a move. */
const delayMs = 15_000

export class PartitionIncidents {
  readonly #source: Source
  #open = new Map<string, Finding & { readonly since: number }>()

  constructor(source: Source) {
    this.#source = source
  }

  /** Call this regularly. */
  note(): void {
    const now = this.#source.ctx.clock.now()
    const previous = this.#open
    this.#open = new Map()
    for (const [id, finding] of this.#find())
      this.#open.set(id, { ...finding, since: previous.get(id)?.since ?? now })
  }

  list(): Omit<Incident, 'module'>[] {
    const now = this.#source.ctx.clock.now()
    return [...this.#open]
      .filter(([, { since }]) => now - since >= delayMs)
      .map(([id, one]) => ({ ...one, id: `partition/${id}`, page: '/nodes' }))
  }

  *#find(): Generator<[string, Finding]> {
    const { host, layout } = this.#source
    for (const partition of layout.journalIds.keys()) {
      if (host.hasDatabaseCause(partition)) continue
      const problem = describeProblems(host, partition)
      const values = { partition, problem }
      const syncProblem = this.#source.findSyncProblem(partition)
      if (host.directory.leaders[partition] === undefined) {
        const remedy = problem || 'check its database and the logs of the nodes'
        const message = `Partition ${partition} has no leader, so its jobs, sagas and workflows wait; ${remedy}`
        yield [String(partition), { kind: 'partitionLeaderless', message, values }]
      } else if (problem !== '') {
        const message = `A node cannot run partition ${partition}; ${problem}`
        yield [String(partition), { kind: 'partitionUnusable', message, values }]
      }
      if (syncProblem !== undefined && host.directory.leaders[partition] !== undefined) {
        const message = `Partition ${partition} does not get changes of jobs, so it may run paused or edited ones as before: ${syncProblem}`
        const kind = 'partitionOutdated'
        yield [
          `${partition}/outdated`,
          { kind, message, values: { partition, problem: syncProblem } },
        ]
      }
    }
  }
}

/** Returns what the nodes report about a partition, or an empty string. */
export function describeProblems(
  { directory }: Pick<PartitionHost, 'directory'>,
  partition: number,
): string {
  const problems = directory.nodes.flatMap(({ id, address }) => {
    const problem = directory.replicaOf(id, partition)?.problem
    return problem ? [`the node at ${address} reports: ${problem}`] : []
  })
  return problems.join('; ')
}
