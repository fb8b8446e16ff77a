/** A Dapr workflow that an operator has retried, and that waits for a child with its history. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  done,
  failed,
  task,
  type connectWorker,
  type workflowClient,
} from '../../../packages/sidecars/runtime/test/support/workflows.ts'
import { eventually, type Api } from '../processes.ts'
import { assertHasTexts } from '../stored-content.ts'

type Worker = Awaited<ReturnType<typeof connectWorker>>
type Client = ReturnType<typeof workflowClient>

const child = { id: 'parcel', name: 'ship', version: 'v2', propagation: 1, retryOf: { id: 'lost' } }

export async function leaveRetriedWorkflow(
  api: Api,
  client: Client,
  worker: Worker,
): Promise<void> {
  await client.start('retried')
  await (await worker.turn('retried')).answer([task(1, 'pay')])
  await (await worker.activity('retried')).fail('BankError')
  await (await worker.turn('retried')).answer([failed('BankError')])
  await client.reach('retried', 'FAILED')
  await api('POST /workflow/workflows/dapr:orders/retried/retry', {})
  await (await worker.activity('retried')).answer('"paid at last"')
  await (await worker.turn('retried')).answer([{ id: 2, child }])
  await (await worker.turn(child.id)).answer([], { customStatus: '"packed"' })
  await eventually(async () =>
    assert.equal((await client.read(child.id)).get('custom_status'), '"packed"'),
  )
}

export function assertRetryIsStored(folder: string): void {
  const log = readFileSync(join(folder, 'data', 'journal', 'segment-0000000000000001.log'))
  assertHasTexts(
    'the journal',
    [log],
    ['daprRetry', '"v2"', 'propagated', 'propagation', 'retryOf'],
  )
}

export async function finishRetriedWorkflow(client: Client, worker: Worker): Promise<void> {
  assert.equal((await client.post(`${child.id}/raiseEvent/shipped`, 'true')).status, 202)
  const turn = await worker.turn(child.id)
  assert.partialDeepStrictEqual(turn.past, [{ executionStarted: { version: child.version } }])
  assert.match(Buffer.from(turn.propagated!).toString(), /paid at last/)
  await turn.answer([done('"shipped"')])
  const { past, answer } = await worker.turn('retried')
  assert.partialDeepStrictEqual(past, [{ childCreated: { retryOf: child.retryOf } }])
  assert.ok(
    past.every(({ taskFailed }) => taskFailed === undefined),
    'the retry is lost',
  )
  await answer([done()])
  await client.reach('retried', 'COMPLETED')
}
