/** What the benches of transfers need of Settee, of its peer, and of the SQL alone. */
import type { Finding, Workload } from '@settee/bench'

/** What holds for a step when its process dies. */
export type Guarantee = 'exactly once' | 'at least once'
export type Driver = 'pg' | 'postgres'
export type Transfer = (pair: number) => Promise<unknown>

export interface Way {
  /** None for the SQL alone. */
  readonly guarantee?: Guarantee
  /** Through which its business goes: the SQL alone on the same one is taken off its CPU time. */
  readonly driver: Driver
  readonly transfer: Transfer
}

export interface System extends Pick<Workload, 'processes'> {
  readonly label: Pick<Finding, 'system' | 'version' | 'ours'>
  readonly ways: readonly Way[]
}

/** @param url of PostgreSQL. */
export type Starter = (stack: AsyncDisposableStack, url: string) => Promise<System>

export function inOrder(steps: readonly Transfer[]): Transfer {
  return async (pair) => {
    for (const step of steps) await step(pair)
  }
}
