/** A control plane with a data folder, and work that ends up in its archives. */
import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import { createApp, type RunningApp } from '@settee/boot'
import { withBusinessKey } from '@settee/kit'
import { defineSaga, orchestrate, refuse, sagaEvent } from '@settee/saga'
import type { TestControlPlaneOptions } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createTx } from '@settee/tx'
import { defineWorkflow } from '@settee/workflow'
import { listenerAddressOf } from './nodes.ts'

const approved = sagaEvent<string>('approved')
export const refund = defineSaga<{ cents: bigint; note?: string }>('refund')
  .step('reserve', { run: ({ input }) => input.cents, compensate: () => {} })
  .step('pay', {
    run: ({ input }) => (input.cents < 0n ? Promise.reject(refuse('no such amount')) : 'paid'),
    compensate: () => {},
  })
export const review = defineSaga<string>('review').waitFor('approval', approved)

export const countdown = defineWorkflow(
  'countdown',
  async (flow, left: number): Promise<string> => {
    await flow.step('tick', () => `Lovelace ${'x'.repeat(70_000)}`)
    return left > 0 ? flow.continueAsNew(left - 1) : 'done by Lovelace'
  },
)

/** With `hasFixture`, the folder has the archives of fixtures/archive-1, and no journal. */
export async function createFolder(stack: AsyncDisposableStack, hasFixture = false) {
  const dir = createTemporaryFolder(stack)
  const fixture = new URL('../fixtures/archive-1', import.meta.url)
  if (hasFixture) await cp(fixture, join(dir, 'archive'), { recursive: true })
  return dir
}

/** Keeps two transactions in memory, and archived records in `data` for a hundred years. */
export function archivingIn(data: string): TestControlPlaneOptions {
  const age = '36500d'
  return { settings: { data, 'tx.history': 2, 'tx.archive-age': age, 'saga.archive-age': age } }
}

export async function startWorker(stack: AsyncDisposableStack, plane: RunningApp) {
  const app = await createApp({ name: 'billing' })
    .use(orchestrate(refund))
    .use(orchestrate(review))
    .use(orchestrate(countdown))
    .start({ argv: ['--url', listenerAddressOf(plane)] })
  stack.defer(() => app.stop())
  return app
}

/** Runs one transaction per key, and returns the xids. The key `order-2` is rolled back. */
export async function purchase(plane: RunningApp, keys: readonly string[]): Promise<string[]> {
  const tx = createTx({ applicationId: 'shop', address: listenerAddressOf(plane, 'tx') })
  const xids: string[] = []
  for (const key of keys) {
    const soldOut = new Error('sold out')
    const work = (): void => {
      xids.push(tx.currentXid()!)
      if (key === 'order-2') throw soldOut
    }
    await withBusinessKey(key, () => tx.run({ name: 'purchase' }, work)).catch((error: unknown) => {
      if (error !== soldOut) throw error
    })
  }
  await tx.close()
  return xids
}
