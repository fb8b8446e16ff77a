/** The workflows, the saga and the jobs of the fixture. Stored histories replay this code. */
import { once } from 'node:events'
import * as settee from 'settee'
import type { WorkflowStep } from 'settee/workflow'
import * as v from 'valibot'

const { defineWorkflow, orchestrate } = settee
const dayMs = 86_400_000
const centuryMs = 36_500 * dayMs

export const closed = settee.workflowEvent('closed', { schema: v.object({ by: v.string() }) })
export const changed = settee.workflowEvent<string>('changed')
export const spend = settee.workflowRequest<number, number>('spend')
export const balance = settee.workflowQuery<void, number>('balance')
export const siblingJobs = ['invoice@eu', 'invoice@us'] as const
/** A header cannot carry these names. */
export const limitedJob = '对账'
export const runningJob = '结算'
const limit = settee.defineLimit('bank', { perKey: 1 })

interface Effects {
  /** True in the writer, whose steps hang or fail. */
  readonly isFaulty: boolean
  readonly call: (name: string, id: string) => void
  /** Notes the key of an attempt. In the writer it never resolves. */
  readonly hang: (name: string, id: string, key: string) => Promise<void>
}

export type Worker = Awaited<ReturnType<typeof startWorker>>

export async function startWorker(url: string, isFaulty: boolean) {
  /** One line for each piece of work that this process has done. */
  const calls: string[] = []
  const keys: Record<string, Record<string, string>> = { early: {}, late: {} }
  const call: Effects['call'] = (name, id) => void calls.push(`${name} ${id}`)
  const hang: Effects['hang'] = async (name, id, key) => {
    keys[id]![name] = key
    if (isFaulty) await new Promise(() => {})
    call(name, id)
  }
  const effects = { isFaulty, call, hang }
  const waiting = defineWaiting(effects)
  const flows = { ...waiting, ...defineFailing(effects), ...defineCancelled(effects, waiting) }
  const payout = definePayout(effects, (): settee.AppContext => app.context)
  const app: App = await startApp(url, [
    ...Object.values<settee.Workflow>(flows).map((one) => orchestrate(one)),
    orchestrate(payout),
    ...siblingJobs.map((name) =>
      settee.schedule<string>(name, {}, ({ payload }) => call(name, payload)),
    ),
    settee.schedule<string>(limitedJob, { limit }, ({ payload }) => call('reconcile', payload)),
    settee.schedule<string>(runningJob, {}, (run) =>
      hang('settle', run.payload, run.idempotencyKey),
    ),
  ])
  return { ...app, ...flows, payout, calls, keys }
}

/** This workflow has its own application, which the writer stops during the step. */
export const importing = defineWorkflow('import', (flow) =>
  flow.step('copy', async (step) => {
    if (step.progress !== undefined) return step.progress
    step.report(7)
    await once(step.signal, 'abort')
    throw step.signal.reason
  }),
)

interface App extends AsyncDisposable {
  readonly context: settee.AppContext
}

export async function startApp(url: string, modules: settee.Module[]): Promise<App> {
  const app = await settee
    .createApp({ name: 'office' })
    .use(modules)
    .start({ argv: [`--url=${url}`, '--log.level=off', '--job.drain-limit=100ms'] })
  return { context: app.context, [Symbol.asyncDispose]: () => app.stop() }
}

function defineWaiting({ call }: Effects) {
  const budget = defineWorkflow('budget', async (flow, cents: number) => {
    let left = cents
    flow.answer(balance, () => left)
    flow.handle(spend, async (amount) => {
      await flow.step('spend', () => call('spend', flow.id))
      flow.setAttributes({ left: (left -= amount) })
      return left
    })
    await flow.waitUntil(() => left === 0)
    return 'spent'
  })
  const offer = defineWorkflow('offer', (flow) => flow.waitFor(closed))
  const booking = defineWorkflow('booking', async (flow) => {
    const race = (name: string, end: () => Promise<unknown>) =>
      flow.first({
        async hold() {
          await flow.step(name, () => call(name, flow.id), {
            compensate: () => call(`free ${name}`, flow.id),
          })
          await flow.child(offer, undefined, { id: `${flow.id}-${name}` })
        },
        end,
      })
    const first = await race('room', () => flow.waitFor(changed))
    return [first.value, (await race('car', () => flow.waitFor(closed))).value]
  })
  const sync = defineWorkflow('sync', async (flow, isFirst: boolean) => {
    const { by } = await flow.waitFor(closed)
    return isFirst ? by : `${by} read ${await flow.waitFor(changed)}`
  })
  const wire = defineWorkflow('wire', (flow) =>
    flow.step('wire', () => call('wire', flow.id), { kind: 'pivot' }),
  )
  const toCents = v.pipe(
    v.number(),
    v.transform((euros) => 100 * euros),
  )
  const overdue = defineWorkflow(
    'overdue',
    async (flow, cents: number): Promise<number> => {
      if (cents > 100) return flow.waitFor(closed).then(() => cents)
      await flow.child(wire, undefined)
      return flow.continueAsNew(cents + 1, { isParsed: true })
    },
    { schema: toCents },
  )
  return { budget, offer, booking, sync, wire, overdue }
}

function defineFailing({ isFaulty, call, hang }: Effects) {
  const holder = defineWorkflow('holder', (flow) => {
    const debit = async (step: WorkflowStep) => {
      const { progress } = step
      step.report(42)
      await hang('hold', flow.id, step.idempotencyKey)
      return progress
    }
    return flow.step('扣款', debit, { limit, key: flow.id })
  })
  const queued = defineWorkflow('queued', (flow) => {
    const pay = (): void => {
      if (isFaulty) throw settee.retryAfter(dayMs)
      call('pay', flow.id)
    }
    return flow.step('pay', pay, { limit, key: flow.id, maxAttempts: 1, whenExhausted: 'wait' })
  })
  const fragile = defineWorkflow('fragile', (flow) =>
    flow.step('print', (step) => hang('print', flow.id, step.idempotencyKey), {
      ifInterrupted: 'fail',
      compensate: () => call('shred', flow.id),
    }),
  )
  // A function cannot be stored, which is a mistake.
  const mistaken = defineWorkflow('mistaken', (flow) =>
    flow.step('quote', (): unknown => (isFaulty ? () => {} : 'fixed')),
  )
  const failing = defineWorkflow('failing', async (flow) => {
    await flow.step('prepare', () => call('prepare', flow.id))
    const charge = (): string => {
      if (isFaulty) throw Object.assign(new Error('no bank'), { code: 'NO_BANK' })
      return 'charged'
    }
    return flow.step('charge', charge, { maxAttempts: 1 })
  })
  const careless = defineWorkflow('careless', async (flow) => {
    void flow.step('notify', () => Promise.reject(new Error('no mail')), { maxAttempts: 1 })
    await flow.sleep(1000)
    await flow.step('send', () => {}, { kind: 'pivot' })
    await flow.waitFor(closed)
  })
  return { holder, queued, fragile, mistaken, failing, careless }
}

/** The writer leaves both in their compensation. */
function defineCancelled({ hang }: Effects, { offer, wire }: ReturnType<typeof defineWaiting>) {
  const expired = defineWorkflow('expired', async (flow) => {
    await flow.step('lend', () => {}, {
      compensate: (step) => hang('expire', flow.id, step.idempotencyKey),
    })
    await flow.waitFor(closed)
  })
  const revoked = defineWorkflow('revoked', async (flow) => {
    await flow.start(offer, undefined, { id: `${flow.id}-timed`, timeoutMs: centuryMs })
    await flow.step('grant', () => {}, {
      compensate: (step) => hang('revoke', flow.id, step.idempotencyKey),
    })
    await flow.child(wire, undefined)
    await flow.waitFor(closed)
  })
  return { expired, revoked }
}

class Money {
  readonly #cents: number

  constructor(cents: number) {
    this.#cents = cents
  }

  toJSON(): string {
    return `${this.#cents} cents`
  }
}

function definePayout({ call, hang }: Effects, contextOf: () => settee.AppContext) {
  return settee
    .defineSaga<string>('payout')
    .step('book', {
      async run({ input }) {
        for (const cents of [1, 2])
          await settee.transactions(contextOf()).run({ name: 'book' }, () => new Money(cents))
        call('book', input)
      },
      compensate: () => {},
    })
    .waitFor('approval', closed)
    .step('付款', {
      kind: 'pivot',
      run: async ({ input }, step) => {
        if (input !== 'ended') await hang('payout', input, step.idempotencyKey)
      },
    })
}
