/**
 * All features together. A request starts its customer's wallet, also after an earlier run has
 * ended. Its handler makes a limited step that reports progress, in a scope with a deadline.
 */
import { isSetteeError } from '@settee/kit/internal'
import {
  workflowQuery,
  workflowRequest,
  type Workflow,
  type WorkflowStep,
} from '../../../src/index.ts'
import type { Application } from '../application.ts'
import type { Fixture, SimulatedFlow } from '../fixture.ts'
import { LimitedService } from '../limited-service.ts'

interface Payment {
  readonly name: string
  readonly timeoutMs: number
}

const pay = workflowRequest<Payment, 'paid' | 'expired'>('pay')
const payments = workflowQuery<void, string[]>('payments')

export async function simulateMixed(fixture: Fixture): Promise<void> {
  const bank = new LimitedService(fixture)
  const [isConcurrent, idleMs] = [fixture.chance.happens(0.5), fixture.chance.pick([100, 1500])]
  const workflow = fixture.define('wallet', async (flow, _input: void) => {
    const paid: string[] = []
    let requestCount = 0
    const handle = async (payment: Payment): Promise<'paid' | 'expired'> => {
      requestCount++
      if (!(await chargeInTime(fixture, bank, flow, payment))) return 'expired'
      paid.push(payment.name)
      flow.setAttributes({ lastPayment: `${flow.id} ${payment.name}` })
      return 'paid'
    }
    flow.answer(payments, () => paid)
    flow.handle(pay, handle, { isConcurrent })
    for (let seen = -1; seen < requestCount; await flow.sleep(idleMs)) seen = requestCount
  })
  await fixture.start()
  await fixture.spread(3, 0, async (customer) => {
    const id = `wallet-${customer}`
    const paid = await fixture.spread(5, 9000, (index) =>
      sendPayment(fixture, workflow, id, `payment-${index}`),
    )
    await fixture.waitForCalm()
    await audit(fixture, workflow, id, paid.flat())
  })
}

async function chargeInTime(
  { services }: Fixture,
  bank: LimitedService,
  flow: SimulatedFlow,
  { name, timeoutMs }: Payment,
): Promise<boolean> {
  const { id } = flow
  const charge = async (step: WorkflowStep<Application>): Promise<void> => {
    if (step.progress === undefined) await services.apply(step, id, name, 600)
    step.report(1)
    if (step.attempt === 1) throw new Error('the receipt is not ready')
  }
  try {
    await flow.within({ timeoutMs }, () =>
      flow.step('charge', (step) => bank.serve(step, id, () => charge(step)), {
        limit: bank.limit,
        key: id,
        compensate: (step) => bank.serve(step, id, () => services.undo(step, id, name)),
      }),
    )
    return true
  } catch (error) {
    if (isSetteeError(error, 'SETTEE_WORKFLOW_TIMEOUT')) return false
    throw error
  }
}

/** Sends a request twice. Returns its name if it was paid. */
async function sendPayment(
  fixture: Fixture,
  workflow: Workflow<void, void>,
  id: string,
  name: string,
): Promise<string[]> {
  const { chance, services, world } = fixture
  const payment = { name, timeoutMs: chance.pick([300, 1500, 6000]) }
  const options = {
    requestId: name,
    orStart: { ifEnded: 'restart', attributes: { customer: id } },
  } as const
  const [first, second] = await fixture.spread(2, chance.pick([10, 5000]), async () => {
    const answer = await fixture.call(id, name, ({ request }) =>
      request(workflow, id, pay, payment, options),
    )
    fixture.checkEqual(
      services.listKept(id).includes(name),
      answer === 'paid',
      'an answer agrees with the bank',
      id,
    )
    return answer
  })
  fixture.checkEqual(second, first, 'a repeated request gets the first answer', id)
  world.count(`payments ${first}`)
  return first === 'paid' ? [name] : []
}

async function audit(
  fixture: Fixture,
  workflow: Workflow<void, void>,
  id: string,
  paid: readonly string[],
): Promise<void> {
  await fixture.call(id, 'result', ({ result }) => result(workflow, id))
  fixture.checkEqual(fixture.services.listKept(id), paid, 'an answer agrees with the bank', id)
  const runs: string[][] = []
  for (let run = 1; runs.length === run - 1; run++) {
    const { value } = await fixture.attempt(id, `query ${run}`, ({ query }) =>
      query(workflow, id, payments, undefined, { run }),
    )
    if (value !== undefined) runs.push(value)
  }
  fixture.checkEqual(runs.flat().sort(), paid, 'a request reaches exactly one run', id)
  for (const last of runs.flatMap((names) => names.slice(-1))) {
    const attributes = { customer: id, lastPayment: `${id} ${last}` }
    const { items } = await fixture.call(id, `search ${last}`, ({ list }) =>
      list(workflow, { attributes }),
    )
    fixture.checkEqual(
      items.map((one) => one.id),
      [id],
      'each run keeps its own attributes',
      id,
    )
  }
}
