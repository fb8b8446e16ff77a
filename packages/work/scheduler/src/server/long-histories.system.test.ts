/** Long histories at their full size. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { endedCompleteSince } from '../core/ended-lists.ts'
import { never } from '../protocol/durable.ts'
import { idleJob, job, LongCluster, startOf } from '../../test/support/server/long.ts'

it('a firing takes 50,000 signals and 10,000 children, and gives them back in pages', async () => {
  const long = await LongCluster.start()
  await long.launch('a')
  const ids = Array.from({ length: 50_000 }, (_, i) => `signal-${i}`)
  await Promise.all(ids.map((id) => long.signal('a', id)))
  assert.equal(await long.signal('a', 'signal-7'), false)
  await long.append('a', {
    effects: ids.slice(0, 10_000).map((id) => startOf(id, { job: idleJob })),
  })
  await long.scheduler.writer.submit('cancel', { job: idleJob, firing: 0, isDeadOnly: false })
  await long.end('a', { wakeAt: never, seen: 50_000 })
  const { history } = long.attempts.get('a')!.start
  assert.deepEqual([history!.entries, history!.signals, history!.signalCount], [[], [], 60_000])
  const texts: string[] = []
  let pageCount = 0
  for (; texts.length < 60_000; pageCount++) {
    const { attempts } = long.scheduler.longHistories
    const page = await attempts.read('ann', long.tokenOf('a'), 1, texts.length)
    for (const { text } of page!.signals) texts.push(text)
  }
  assert.ok(pageCount > 1)
  assert.deepEqual(texts.slice(0, 50_000), ids)
  assert.equal(new Set(texts).size, 60_000)
})

it('of large ended firings, memory keeps the ids and the newest results', async () => {
  const long = await LongCluster.start()
  const { state, longHistories } = long.scheduler
  const archived: number[] = []
  state.listeners.add({ onDurableEnded: ({ memory }) => void archived.push(memory!.entriesLength) })
  await long.launch('long')
  await long.end('long', { entries: ['x'.repeat(2 ** 21)], result: 'small' })
  const { isTrimmed, entries } = long.firingOf('long').memory!
  assert.deepEqual([isTrimmed, entries, archived], [true, [], [2 ** 21 + 1]])
  assert.equal(endedCompleteSince(state, state.jobs.get(job)!), state.at)
  await long.launch('result')
  await long.end('result', { result: 'r'.repeat(100_000) })
  await long.checkRecovery()
  const result = 'r'.repeat(6 * 2 ** 20)
  for (let i = 0; i < 11; i++) {
    await long.launch(`id${i}`)
    await long.end(`id${i}`, { result })
  }
  assert.equal((await longHistories.outcome(job, 'long'))!.result, 'small')
  const outcomeOf = (id: string) => long.scheduler.longHistories.outcome(job, id)
  assert.ok((await outcomeOf('id1'))!.result === result)
  await assert.rejects(outcomeOf('id0'), { code: 'SETTEE_JOB_NOT_FOUND', message: /has ended/ })
  assert.equal(await long.launch('id0'), 'duplicate')
})
