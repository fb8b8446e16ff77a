import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { createManualClock, openGuard, processLogger, Secret } from '@settee/kit'
import { silentMeter, silentTracer, systemRandom } from '@settee/kit'
import type { Listener } from '@settee/wire/internal'
import { emptyCheckpoint } from '../../../test/support/core/core.ts'
import { TestCluster } from '../../../test/support/server/cluster.ts'
import { callOf, job } from '../../../test/support/server/histories.ts'
import { maxRecordBytes } from '../protocol/history.ts'
import { createListener } from '../../server/listener.ts'
import { FrameLink } from '../../client/frame-link.ts'
import { HistoryLink } from './link.ts'
import { HandledRun, type Attempt } from '../../client/run.ts'
import { Worker } from '../../client/worker.ts'

const token = new Secret('')
const ctx = { clock: createManualClock(), log: processLogger, allowRemote: false, token }

async function connect(t: TestContext, listener: Listener) {
  await listener.start()
  const terms = { client: 'ann', timeoutMs: 3000, random: systemRandom }
  const link = new FrameLink({ ...ctx, ...terms, address: listener.address })
  t.after(() => link.close().then(() => listener.stop()))
  return { link, workflows: new HistoryLink(link.caller) }
}

async function startWorker(
  t: TestContext,
  handle: (attempt: Attempt, workflows: HistoryLink) => unknown,
) {
  const cluster = await TestCluster.start()
  const { link, workflows } = await connect(
    t,
    createListener(cluster.scheduler, ctx, '127.0.0.1', 0),
  )
  const identity = { name: 'app', namespace: '', zone: '', version: '', labels: {} }
  const ports = { random: systemRandom, tracer: silentTracer, guard: openGuard, meter: silentMeter }
  const worker = new Worker({ ...ctx, ...ports, identity }, link, 10)
  const offer = { name: job, concurrency: 10, options: '{}', payload: '' }
  worker.add(offer, { name: job }, (run) => handle(HandledRun.attemptOf(run), workflows))
  return { cluster, link, workflows, worker }
}

it('several values of the largest size pass through every request at once', async (t) => {
  const large = 'x'.repeat(maxRecordBytes)
  const wide = '订'.repeat(500_000)
  const checks: boolean[] = []
  const { cluster, link, workflows, worker } = await startWorker(t, async (attempt, api) => {
    const { token: own, payload, history } = attempt.start
    const isLarge = payload === large
    if (isLarge) {
      const receipt = await api.listen(own, 0)
      checks.push(history!.signals.length === 0 && receipt!.signals[0]!.text === large)
      await api.append(own, { ...emptyCheckpoint, entries: [large] })
      checks.push((await api.read(own, 0, 0))!.entries[0] === large)
    }
    attempt.checkpoint = { ...emptyCheckpoint, from: isLarge ? 1 : 0, seen: 1, result: payload }
  })
  const signal = { signalId: 's', text: large }
  await Promise.all([
    workflows.launch(callOf('wide', wide)),
    workflows.launch(callOf('a', large), signal),
    workflows.launch(callOf('b', large)).then(() => link.signal({ job, id: 'b', ...signal })),
  ])
  assert.equal(await link.check(callOf('a', `${wide}!`)), 'different')
  await assert.rejects(workflows.launch(callOf('c', `${large}x`)), { code: 'SETTEE_JOB_TOO_LARGE' })
  await worker.start()
  const outcomes = await Promise.all(['wide', 'a', 'b'].map((id) => workflows.outcome(job, id)))
  assert.ok(outcomes.every((one, i) => one!.result === (i === 0 ? wide : large)))
  assert.deepEqual(checks, [true, true, true, true])
  assert.equal(cluster.scheduler.state.histories!.sizeBytes, 0)
  await worker.stop(1000)
})

it('a last checkpoint that fits into no frame fails only its own attempt', async (t) => {
  const { cluster, workflows, worker } = await startWorker(t, (attempt) => {
    const result = 'x'.repeat(attempt.start.key === 'huge' ? 9 * 2 ** 20 : 1)
    attempt.checkpoint = { ...emptyCheckpoint, result }
  })
  for (const id of ['huge', 'small']) await workflows.launch(callOf(id))
  await worker.start()
  assert.equal((await workflows.outcome(job, 'small'))!.result, 'x')
  await worker.stop(1000)
  assert.deepEqual(cluster.timelineOf(job), ['dead: hopeless', 'succeeded: succeeded'])
})
