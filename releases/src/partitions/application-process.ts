/**
 * An application that enqueues and runs jobs and sagas at the request of its parent. It runs with
 * the packages of the checkout that holds this file, so it may use only names that 0.2.0 has.
 *
 *     node application-process.ts CONTROL_PLANE_URLS
 */
import * as settee from 'settee'

export interface Effects {
  /** The ids of the jobs and steps that have run, in that order. */
  readonly mails: string[]
  readonly entries: string[]
  readonly debits: string[]
  readonly wires: string[]
  /** The fencing token of each mail. */
  readonly tokens: number[]
}

const effects: Effects = { mails: [], entries: [], debits: [], wires: [], tokens: [] }
const mail = settee.job<string>('mail')
const entry = settee.job<string>('entry')
const approved = settee.sagaEvent<string>('approved')
const payout = settee
  .defineSaga<string>('payout')
  .step('debit', { run: ({ input }) => effects.debits.push(input), compensate: () => {} })
  .waitFor('approval', approved)
  .step('wire', {
    kind: 'pivot',
    run({ input, approval }) {
      effects.wires.push(input)
      return approval
    },
  })

const { context } = await settee
  .createApp({ name: 'bank' })
  .use(settee.orchestrate(payout))
  .use(
    settee.schedule(mail, {}, ({ payload, fencingToken: token }) => {
      effects.mails.push(payload)
      effects.tokens.push(token)
    }),
  )
  .use(
    settee.schedule(entry, { overlap: 'queue' }, (run) => void effects.entries.push(run.payload)),
  )
  .start({ argv: [`--url=${process.argv[2]}`, '--job.timeout=3m', '--log.level=error'] })
const [jobs, sagas] = [settee.jobs(context), settee.sagas(context)]

/** Each takes an id. Those that start something return whether the id was a duplicate. */
const operations = {
  mail: async (id: string) => (await jobs.enqueue(mail, id, { id })).isDuplicate === true,
  entry: async (id: string) => (await jobs.enqueue(entry, id, { id })).isDuplicate === true,
  start: async (id: string) => (await sagas.start(payout, id, { id })).isDuplicate === true,
  async approve(id: string) {
    await sagas.signal(payout, id, approved, `approved ${id}`)
    return (await sagas.result(payout, id)).wire
  },
  effects: async () => effects,
}
export type Operation = keyof typeof operations

process.on('message', ([number, name, id]: [number, Operation, string]) => {
  operations[name](id).then(
    (result) => process.send!([number, result]),
    (error: unknown) => process.send!([number, null, String(error)]),
  )
})
process.once('disconnect', () => process.exit())
process.send!('ready')
