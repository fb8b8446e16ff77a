/** What the benchmark needs from the shop and from its floor. */
import { cpuUsOf, familyCpuUsOf } from '@settee/bench/usage'
import { childrenOf } from './counters.ts'

export interface System {
  readonly participants: readonly Participant[]
  /** @param purchase counts from 1. */
  buy(purchase: number): Promise<unknown>
  /** Waits until every transaction, message and delivery of the purchases is finished. */
  settle(purchaseCount: number): Promise<void>
}

export interface Participant {
  readonly name: string
  pids(): readonly number[]
  cpuUs(): number
  countFlushes?(): Promise<number>
}

export function participantOf(name: string, pid: number): Participant {
  return { name, pids: () => [pid], cpuUs: () => cpuUsOf(pid) }
}

export const ownParticipant = participantOf('buyer, bank and couriers', process.pid)

export function participantOfPostgres(
  pid: number,
  query: (text: string) => Promise<readonly Record<string, unknown>[]>,
): Participant {
  return {
    name: 'PostgreSQL',
    pids: () => [pid, ...childrenOf(pid)],
    cpuUs: () => familyCpuUsOf(pid),
    async countFlushes() {
      const [row] = await query('SELECT sum(fsyncs) AS n FROM pg_stat_io')
      return Number(row!['n'])
    },
  }
}
