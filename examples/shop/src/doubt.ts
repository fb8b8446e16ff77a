/** Waits until nothing is in doubt: no transaction is open, no row locked, no message unhandled. */
import { sleep } from '@settee/kit'
import type { TransactionOverview } from '@settee/tx/api'
import { callApi } from './call-api.ts'
import { consumerNames } from './contracts.ts'

export interface Doubt {
  /** Transactions that have not ended. */
  readonly openCount: number
  readonly lockCount: number
  /** Transactions that ended in a way that a person must look at. */
  readonly failedCount: number
  /** Messages that shipping or mail have not acknowledged, and those that they have given up. */
  readonly lag: number
  readonly deadCount: number
}

const pollMs = 200

/** @param onLook told the current doubt at each look. Returns what is left after `limitMs`. */
export async function waitOutDoubt(
  httpUrl: string,
  limitMs: number,
  onLook: (doubt: Doubt) => void,
): Promise<Doubt> {
  const endMs = performance.now() + limitMs
  for (;;) {
    const doubt = await readDoubt(httpUrl)
    onLook(doubt)
    const isClear = doubt.openCount === 0 && doubt.lockCount === 0 && doubt.lag === 0
    if (isClear || performance.now() > endMs) return doubt
    await sleep(pollMs)
  }
}

export async function readDoubt(httpUrl: string): Promise<Doubt> {
  const { counts } = await callApi<TransactionOverview>(httpUrl, 'tx/overview')
  const { activeCount, retryingCount, failedCount, lockCount } = counts
  // Asked second: a transaction that has ended has sent its message.
  return {
    openCount: activeCount + retryingCount,
    failedCount,
    lockCount,
    ...(await readLag(httpUrl)),
  }
}

async function readLag(httpUrl: string): Promise<Pick<Doubt, 'lag' | 'deadCount'>> {
  const groups = await callApi<{ group: string; lag: number; deadCount: number }[]>(
    httpUrl,
    'mq/lag',
  )
  const total = { lag: 0, deadCount: 0 }
  for (const name of consumerNames) {
    // A group that has never asked is behind as well.
    const { lag = 1, deadCount = 0 } = groups.find(({ group }) => group === name) ?? {}
    total.lag += lag
    total.deadCount += deadCount
  }
  return total
}
