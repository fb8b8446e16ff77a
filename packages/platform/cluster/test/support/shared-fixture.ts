/** Several journals of one node, which reach their database through a relay. */
import assert from 'node:assert/strict'
import { startRelay } from '@settee/test-support/relay'
import { watchStatements } from '@settee/test-support/statement-counter'
import { Databases } from '../../src/server/database/databases.ts'
import { openJournalEngine } from '../../src/server/engine/sql-engine.ts'
import { JournalFixture } from './fixture.ts'

/** @param nodeUrl the address under which the node reaches the database of `url`. */
export function createJournals(stack: AsyncDisposableStack, url: string, count = 3, nodeUrl = url) {
  const databases = stack.adopt(new Databases(), (one) => one.close())
  return Array.from({ length: count }, () => {
    const fixture = stack.use(new JournalFixture(url))
    const place = databases.locate(`${nodeUrl}?cluster=${fixture.name}`)
    const openEngine = (user: 'member' | 'checkpoint') => openJournalEngine(place, user, place.name)
    return { fixture, openEngine, owner: place.owner }
  })
}

export async function relayJournals(stack: AsyncDisposableStack, url: string, count = 3) {
  const { port } = new URL(url)
  const statements: Buffer[] = []
  const relay = await startRelay(stack, Number(port), {
    filterRequest: watchStatements(url, (message) => statements.push(message)),
  })
  const journals = createJournals(stack, url, count, url.replace(`:${port}/`, `:${relay.port}/`))
  return { relay, statements, journals }
}

/** Returns leaders whose steps the test performs one by one. */
export async function openWriters(journals: ReturnType<typeof createJournals>) {
  const writers = []
  for (const { fixture, openEngine } of journals) {
    const engine = fixture.adopt(await openEngine('member'), (one) => one.close())
    await engine.prepare('secret')
    assert.ok(await engine.claim(await engine.readLease(0), 'leader', ''))
    writers.push({ fixture, engine, fence: await engine.readLease(0) })
  }
  return writers
}

export async function openLeaders(journals: ReturnType<typeof createJournals>) {
  const leaders = []
  for (const { fixture, openEngine } of journals)
    leaders.push({ fixture, ...(await fixture.node({ openEngine })) })
  return leaders
}
