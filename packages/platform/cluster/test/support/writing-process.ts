/**
 * Leads the journals whose addresses are its arguments. It adds numbered words to each without a
 * pause, and prints those that are confirmed.
 */
import { writeSync } from 'node:fs'
import { systemClock } from '@settee/kit'
import { Cadence } from '../../src/core/cadence.ts'
import { Databases } from '../../src/server/database/databases.ts'
import { openJournalEngine } from '../../src/server/engine/sql-engine.ts'
import { JournalFixture } from './fixture.ts'

const databases = new Databases()
const leaseMs = 500
const cadence = new Cadence(systemClock, leaseMs)
const fixture = new JournalFixture('')
const nodes = []
for (const url of process.argv.slice(2)) {
  const place = databases.locate(url)
  const openEngine = (user: 'member' | 'checkpoint') => openJournalEngine(place, user, place.name)
  const onEnded = () => writeSync(1, `ended ${place.name}\n`)
  const node = await fixture.node({ openEngine, onEnded, leaseMs, cadence, watermark: undefined })
  nodes.push({ name: place.name, list: node.a })
}
await Promise.allSettled(
  nodes.map(async ({ name, list }) => {
    for (let number = 0; number < 1_000_000; number++) {
      await list.add(`word ${number}`)
      writeSync(1, `confirmed ${name}\n`)
    }
  }),
)
