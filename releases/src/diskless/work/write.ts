/** Leaves workflows, a saga and jobs that wait, run or have failed. Their id is the round's name. */
import assert from 'node:assert/strict'
import { jobs, orchestrate, sagas, workflows, type Workflow } from 'settee'
import { waitForResponses } from '../../data/responses.ts'
import { awaitAll, eventually } from '../../processes.ts'
import type { Round, RoundRecord, RunningNode } from '../fixture.ts'
import { changed, closed, importing, limitedJob, runningJob, siblingJobs } from './application.ts'
import { spend, startApp, type Worker } from './application.ts'

/** The workflows with this limit must reach their last wait within this time. */
const timeLimitMs = 8000

export async function leaveWork(
  node: RunningNode,
  worker: Worker,
  id: Round,
): Promise<RoundRecord['keys']> {
  await awaitAll(
    leaveWaiting(worker, id),
    leaveRunning(node, worker, id),
    leaveFailed(node, worker, id),
    leaveCancelled(node, worker, id),
    leaveDismissed(node, worker, id),
  )
  // The importer of a later round would finish the workflow of an earlier one.
  if (id === 'late') await interruptImport(node, worker)
  return eventually(() => {
    const { print, ...repeated } = worker.keys[id]!
    assert.ok(print !== undefined)
    assert.deepEqual(Object.keys(repeated).toSorted(), [
      'expire',
      'hold',
      'payout',
      'revoke',
      'settle',
    ])
    return repeated
  })
}

async function leaveWaiting(worker: Worker, id: Round): Promise<void> {
  const { context, budget, booking, offer, sync, overdue } = worker
  const flows = workflows(context)
  const attributes = { round: id }
  await flows.start(overdue, 1, { id, timeoutMs: timeLimitMs })
  await flows.request(budget, id, spend, 300, {
    requestId: 'first',
    orStart: { input: 1000, attributes },
  })

  await flows.start(booking, undefined, { id })
  await waitForStatus(worker, offer, `${id}-room`, /"closed"/)
  await flows.signal(booking, id, changed, 'no room')
  await waitForStatus(worker, offer, `${id}-car`, /"closed"/)

  // The first run ends without reading the event, which therefore starts the second.
  await flows.start(sync, true, { id, attributes })
  await waitForStatus(worker, sync, id, /"closed"/)
  await flows.signalWithStart(sync, id, changed, id, { input: false, ifEnded: 'restart' })
  await flows.signal(sync, id, closed, { by: 'ada' })
  await flows.result(sync, id, { run: 1 })
  await waitForStatus(worker, sync, id, /"closed"/)
  await waitForStatus(worker, overdue, id, /"running".*"problem"/)
}

async function leaveRunning({ api }: RunningNode, worker: Worker, id: Round): Promise<void> {
  const { context, holder, queued, fragile, payout } = worker
  const [flows, saga, { enqueue }] = [workflows(context), sagas(context), jobs(context)]
  await flows.start(queued, undefined, { id })
  await waitForResponses(api, { [`/workflow/workflows/queued/${id}`]: /retry after/ })
  await flows.start(holder, undefined, { id })
  await waitForStatus(worker, holder, id, /"progress":.*42/)
  // Both now wait for the holder's permit.
  await api(`POST /workflow/workflows/queued/${id}/retry`, { step: 'pay' })
  await enqueue(limitedJob, id, { limitKey: id })

  await flows.start(fragile, undefined, { id })
  await enqueue(runningJob, id, { id: `${id} 单` })
  for (const name of siblingJobs) await enqueue(name, id, { id, at: new Date('2120-01-01') })
  for (const [sagaId, input] of [
    [id, id],
    [`${id}-ended`, 'ended'],
  ] as const) {
    await saga.start(payout, input, { id: sagaId, attributes: { round: id } })
    await saga.signal(payout, sagaId, closed, { by: 'ada' })
  }
  await saga.result(payout, `${id}-ended`)
}

async function leaveFailed({ api }: RunningNode, worker: Worker, id: Round): Promise<void> {
  const { context, failing, mistaken } = worker
  const flows = workflows(context)
  for (const one of [id, `${id}-dismissed`]) {
    await flows.start(failing, undefined, { id: one })
    await assert.rejects(flows.result(failing, one), /no bank/)
  }
  await api(`POST /workflow/workflows/failing/${id}/retry`, {})
  await assert.rejects(flows.result(failing, id), /no bank/)
  assert.deepEqual(await api('POST /workflow/reports/failing/dismiss', { id: `${id}-dismissed` }), {
    count: 1,
  })
  await flows.start(mistaken, undefined, { id })
  await waitForStatus(worker, mistaken, id, /"running".*"problem"/)
}

async function leaveCancelled({ api }: RunningNode, worker: Worker, id: Round): Promise<void> {
  const { context, expired, revoked } = worker
  await workflows(context).start(expired, undefined, { id, timeoutMs: timeLimitMs })
  await workflows(context).start(revoked, undefined, { id })
  await waitForStatus(worker, revoked, id, /"closed"/)
  await api(`POST /workflow/workflows/revoked/${id}/cancel`, { step: 'child(wire)' })
}

/**
 * An unread error becomes an incident only after an hour. So two dismissals of a passed time limit
 * wait for the worker: the first lifts the limit, and the second dismisses the error.
 */
async function leaveDismissed({ api }: RunningNode, worker: Worker, id: Round): Promise<void> {
  const { context, careless } = worker
  await workflows(context).start(careless, undefined, { id, timeoutMs: timeLimitMs })
  await waitForStatus(worker, careless, id, /"running".*"problem"/)
  await api('POST /job/jobs/workflow:careless@1/pause', {})
  for (let i = 0; i < 2; i++) await api(`POST /workflow/workflows/careless/${id}/dismiss`, {})
  await api('POST /job/jobs/workflow:careless@1/resume', {})
  await waitForStatus(worker, careless, id, /^(?!.*"problem")/)
}

async function interruptImport({ url }: RunningNode, worker: Worker): Promise<void> {
  await using importer = await startApp(url, [orchestrate(importing)])
  await workflows(importer.context).start(importing, undefined, { id: 'stopped' })
  await waitForStatus(worker, importing, 'stopped', /"progress":.*7/)
}

function waitForStatus({ context }: Worker, workflow: Workflow, id: string, pattern: RegExp) {
  return eventually(async () =>
    assert.match(JSON.stringify(await workflows(context).status(workflow, id)), pattern),
  )
}
