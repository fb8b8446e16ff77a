/**
 * What the writer and the reader of a workflow fixture share. An archive holds:
 *
 *     data/           the folder of a server that was killed, with its tables and archives
 *     backup.settee   a backup with the rows and the archive files
 *     database.sql    only for a cluster: the journal, the rows and the archives
 *     bank.sqlite     the application's barrier, with the results of its steps
 */
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { at } from '@settee/at/sqlite'
import * as settee from 'settee'
import { startServer, type Server } from '../data/fixture.ts'
import { credentials } from '../data/shop.ts'
import { anyPorts } from '../processes.ts'

export interface WorkflowRecord {
  readonly clusterPort: number
  /** The xids of a committed transaction, and of a failed one whose reason was erased. */
  readonly xids: { readonly carrying: string; readonly erased: string }
  /** Those of the ended loans. The fixtures of 0.3.0 have none. */
  readonly attributes?: Readonly<Record<string, string>>
}

/** A restart lies between the rounds. In a cluster, a checkpoint has the first and the log the second. */
export const rounds = ['early', 'late'] as const

/** Too large for a head row, and for the branch of a transaction. */
export const largeNote: string = 'é你'.repeat(100_000)

/** Each type that a history keeps. */
export const receipt = {
  cents: 2n ** 60n,
  at: new Date(1e12),
  lines: new Map([['tea', new Set([1, 2])]]),
  signature: Uint8Array.of(0, 255, 128),
}

export const approved = settee.workflowEvent<string>('approved')
export const noted = settee.workflowEvent<string>('noted')
export const released = settee.sagaEvent<string>('released')
export const paid = settee.topic<string>('paid')
export const invoice = settee.job<string>('invoice')
export const reminder = settee.job<string>('reminder')

export function startBankServer(folder: string, args: readonly string[]): Promise<Server> {
  // The archives must not expire while the fixture grows older.
  const forever = ['tx', 'saga', 'workflow'].map((name) => `--${name}.archive-age=forever`)
  return startServer(folder, [...anyPorts, ...forever, ...args])
}

export type Bank = Awaited<ReturnType<typeof startBank>>

/**
 * @param isFaulty makes the step `book` hang after its SQL for the note `hangs`, and leaves
 *   messages and jobs without a handler.
 */
export async function startBank(url: string, folder: string, isFaulty: boolean) {
  const file = new DatabaseSync(join(folder, 'bank.sqlite'))
  /** One line for each piece of work that this process has done. */
  const calls: string[] = []
  let once!: ReturnType<typeof settee.barrier>
  const resources = settee.defineModule({
    name: 'resources',
    summary: 'Opens the database.',
    create(context) {
      const database = at(settee.transactions(context), file, { resourceId: 'sqlite:bank' })
      once = settee.barrier(database)
      return { stop: () => database.end() }
    },
  })
  const book = async (step: settee.Step<unknown>, note: string) => {
    const result = await once.result(step, async () => (calls.push('book'), receipt))
    if (isFaulty && note === 'hangs') await new Promise(() => calls.push('hang'))
    return result
  }
  const { review, loan, appeal, payout } = defineWork(book, calls)
  const app = settee
    .createApp({ name: 'bank' })
    .use([resources, settee.orchestrate(review), settee.orchestrate(loan)])
    .use([settee.orchestrate(appeal), settee.orchestrate(payout)])
  if (!isFaulty) {
    app.use(settee.consume(paid, (order) => void calls.push(`mail ${order}`), { group: 'mail' }))
    for (const job of [invoice, reminder])
      app.use(settee.schedule(job, {}, ({ payload }) => void calls.push(`${job.name} ${payload}`)))
  }
  const running = await app.start({
    argv: [`--url=${url}`, `--token=${credentials.serviceToken}`, '--log.level=off'],
  })
  const { context } = running
  const stop = () => running.stop()
  return { context, file, calls, loan, appeal, payout, [Symbol.asyncDispose]: stop }
}

function defineWork(
  book: (step: settee.Step<unknown>, note: string) => Promise<typeof receipt>,
  calls: string[],
) {
  const review = settee.defineWorkflow('review', async (flow, generation: number) => {
    if (generation === 0) return flow.continueAsNew(1)
    return flow.step('score', () => (calls.push('score'), 700))
  })
  const loan = settee.defineWorkflow('loan', async (flow, note: string) => {
    const score = await flow.child(review, 0)
    const booked = await flow.step('book', (step) => book(step, note), {
      compensate: () => void calls.push('unbook'),
    })
    await flow.sleep(1)
    const isPatched = flow.patched('second-look')
    flow.setStatus({ score })
    const by = await flow.waitFor(approved)
    return { note, score, booked, isPatched, by, remark: await flow.waitFor(noted) }
  })
  const appeal = settee.defineWorkflow('appeal', async (flow, round: string) => {
    const judge = (): string => {
      const isFirst = !calls.includes(`judge ${round}`)
      calls.push(`judge ${round}`)
      if (isFirst) throw new Error('no judge')
      return 'granted'
    }
    const verdict = await flow.step('judge', judge, { maxAttempts: 1 })
    return `${verdict} by ${await flow.waitFor(approved)}`
  })
  const payout = settee
    .defineSaga<string>('payout')
    .step('debit', { run: ({ input }) => (calls.push('debit'), input), compensate: () => {} })
    .waitFor('release', released)
  return { review, loan, appeal, payout }
}
