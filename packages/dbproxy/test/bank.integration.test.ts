/** KILL_ROUNDS sets the number of kills, KILL_SEED their order. */
import { test } from 'node:test'
import { createSeededRandom } from '@settee/kit'
import { Bank } from './test-bank.ts'
import { startEstate } from './test-estate.ts'

const victims = ['proxy', 'database', 'coordinator'] as const
const roundCount = Number(process.env['KILL_ROUNDS'] ?? victims.length)
const seed = Number(process.env['KILL_SEED'] ?? 15)

for (const kind of ['postgres', 'mysql'] as const) {
  test(`a bank on ${kind} keeps its books while proxies, databases and coordinator are killed`, async (t) => {
    await using estate = await startEstate(kind, { shardCount: 4, servers: 2 })
    await using bank = new Bank(estate, seed)
    await bank.open()
    const random = createSeededRandom(seed)
    for (let round = 0; round < roundCount; round++) {
      await bank.advance(30 + random.below(60))
      await bank.kill(victims[round] ?? victims[random.below(victims.length)]!)
    }
    await bank.advance(30)
    await bank.audit()
    const outcomes = ['acknowledged', 'refused', 'unknown'] as const
    t.diagnostic(outcomes.map((outcome) => `${bank.count(outcome)} ${outcome}`).join(', '))
  })
}
