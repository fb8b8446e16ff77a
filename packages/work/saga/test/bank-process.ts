/**
 * A control plane and an application in one process: FOLDER first|second. The first launch holds
 * each saga at the point that its id names, and then kills the process. The second launch finishes
 * all sagas and prints what they did.
 */
import { DatabaseSync } from 'node:sqlite'
import { createApp, http } from '@settee/boot'
import { sleep } from '@settee/kit'
import { scheduler, schedulerOf } from '@settee/scheduler/internal/module'
import { barrier } from '@settee/tx'
import { defineSaga, orchestrate, refuse, sagaEvent, sagas, type Step } from '../src/index.ts'

const [dir, launch] = process.argv.slice(2)
process.stdin.resume().on('end', () => process.exit(1))
const bank = new DatabaseSync(`${dir}/bank.db`)
bank.exec('PRAGMA synchronous = OFF; CREATE TABLE IF NOT EXISTS deeds (id TEXT, what TEXT)')
const once = barrier(bank)
const points = ['debit', 'pack', 'wire', 'unpack', 'refund'].flatMap((what) => [
  `before ${what}`,
  `after ${what}`,
])
const ids = [...points, 'waiting']
let heldCount = 0

const recordingStep = (what: string) => async (_: unknown, step: Step) => {
  const { id, attempt } = step
  const hold = (point: string) =>
    new Promise<void>((resolve) => {
      if (launch === 'first' && id === point) heldCount++
      else resolve()
    })
  if (what === 'wire' && /unpack|refund/.test(id)) throw refuse('no such account')
  await hold(`before ${what}`)
  await once(step, (db) => db.prepare('INSERT INTO deeds VALUES (?, ?)').run(id, what + attempt))
  await hold(`after ${what}`)
}
const approved = sagaEvent('approved')
const payout = defineSaga('payout')
  .step('debit', { run: recordingStep('debit'), compensate: recordingStep('refund') })
  .waitFor('approval', approved)
  .step('pack', { run: recordingStep('pack'), compensate: recordingStep('unpack') })
  .step('wire', { kind: 'pivot', run: recordingStep('wire') })

const plane = await createApp({ name: 'settee' })
  .use(scheduler)
  .use(http({ port: 0 }))
  .start({ argv: [`--data=${dir}/data`, '--job.worker-timeout=5s'] })
const url = plane.listeners.find(({ name }) => name === 'http')!.address
const { context: ctx } = await createApp({ name: 'bank' })
  .use(orchestrate(payout))
  .start({ argv: ['--url', url, '--job.timeout=50s'] })
const { start, signal, result } = sagas(ctx)
await Promise.all(ids.map((id) => start(payout, undefined, { id })))

if (launch === 'first') {
  await Promise.all(points.map((id) => signal(payout, id, approved, undefined)))
  const { firings } = schedulerOf(plane.context).state
  const isHeld = () =>
    heldCount === points.length && firings.values().some(({ phase }) => phase === 'deferred')
  while (!isHeld()) await sleep(10)
  process.kill(process.pid, 'SIGKILL')
}
await signal(payout, 'waiting', approved, undefined)
const ends = await Promise.allSettled(ids.map((id) => result(payout, id)))
const actionsOf = bank.prepare(
  "SELECT group_concat(what, ' ' ORDER BY rowid) AS list FROM deeds WHERE id = ?",
)
const lines = ids.map((id, i) => `${id}: ${String(actionsOf.get(id)!['list'])} ${ends[i]!.status}`)
process.stdout.write(lines.join('\n'), () => process.exit())
