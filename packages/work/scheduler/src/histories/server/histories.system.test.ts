/** Workflow histories at their full size. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { endedCompleteSince } from '../../core/ended-lists.ts'
import { never } from '../../protocol/durable.ts'
import { idleJob, job, HistoryCluster, startOf } from '../../../test/support/server/histories.ts'

it('a firing takes 50,000 signals and 10,000 children, and gives them back in pages', async () => {
  const workflows = await HistoryCluster.start()
  await workflows.launch('a')
  const ids = Array.from({ length: 50_000 }, (_, i) => `signal-${i}`)
  await Promise.all(ids.map((id) => workflows.signal('a', id)))
  assert.equal(await workflows.signal('a', 'signal-7'), false)
  await workflows.append('a', {
    effects: ids.slice(0, 10_000).map((id) => startOf(id, { job: idleJob })),
  })
  await workflows.scheduler.writer.submit('cancel', { job: idleJob, firing: 0, isDeadOnly: false })
  await workflows.end('a', { wakeAt: never, seen: 50_000 })
  const { history } = workflows.attempts.get('a')!.start
  assert.deepEqual([history!.entries, history!.signals, history!.signalCount], [[], [], 60_000])
  const texts: string[] = []
  let pageCount = 0
  for (; texts.length < 60_000; pageCount++) {
    const { attempts } = workflows.scheduler.histories
    const page = await attempts.read('ann', workflows.tokenOf('a'), 1, texts.length)
    for (const { text } of page!.signals) texts.push(text)
  }
  assert.ok(pageCount > 1)
  assert.deepEqual(texts.slice(0, 50_000), ids)
  assert.equal(new Set(texts).size, 60_000)
})

it('of large ended firings, memory keeps the ids and the newest results', async () => {
  const workflows = await HistoryCluster.start()
  const { state, histories } = workflows.scheduler
  const archived: number[] = []
  state.listeners.add({
    onDurableEnded: ({ history }) => void archived.push(history!.entriesLength),
  })
  await workflows.launch('long')
  await workflows.end('long', { entries: ['x'.repeat(2 ** 21)], result: 'small' })
  const { isTrimmed, entries } = workflows.firingOf('long').history!
  assert.deepEqual([isTrimmed, entries, archived], [true, [], [2 ** 21 + 1]])
  assert.equal(endedCompleteSince(state, state.jobs.get(job)!), state.at)
  await workflows.launch('result')
  await workflows.end('result', { result: 'r'.repeat(100_000) })
  await workflows.checkRecovery()
  const result = 'r'.repeat(6 * 2 ** 20)
  for (let i = 0; i < 11; i++) {
    await workflows.launch(`id${i}`)
    await workflows.end(`id${i}`, { result })
  }
  assert.equal((await histories.outcome(job, 'long'))!.result, 'small')
  const outcomeOf = (id: string) => workflows.scheduler.histories.outcome(job, id)
  assert.ok((await outcomeOf('id1'))!.result === result)
  await assert.rejects(outcomeOf('id0'), { code: 'SETTEE_JOB_NOT_FOUND', message: /has ended/ })
  assert.equal(await workflows.launch('id0'), 'duplicate')
})
