/** The CPU time of a write to the key-value store, with and without watches on other keys. */
import { join } from 'node:path'
import { startProcess, type Figures } from '@settee/bench'
import { addRounds, inCountedTurns } from '@settee/bench/rounds'
import type { Setup } from './setup.ts'

const watchCounts = { 'no watches': 0, '100,000 unrelated watches': 100_000 }

export async function measureWatches(setup: Setup): Promise<void> {
  const { stack, dir, report, options, version } = setup
  const module = new URL('watches-process.ts', import.meta.url)
  const stores = []
  for (const [name, count] of Object.entries(watchCounts)) {
    const child = await startProcess(module, [join(dir, String(count)), String(count)])
    stores.push({ name, child: stack.adopt(child, () => child.stop()) })
  }
  // The first writes create the keys and fill the history.
  for (const { child } of stores) await child.ask('write', options.quick ? 5000 : 120_000)
  const all = await inCountedTurns(stores, options.quick ? 1 : 7, ({ child }) =>
    child.ask<Figures>('write', options.quick ? 5000 : 40_000),
  )
  for (const [{ name, child }, rounds] of all) {
    await child.ask('verify')
    addRounds(report, { case: name, system: 'settee', version, ours: true }, rounds)
  }
}
