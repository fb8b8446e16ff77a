/** Gives a control plane work of every kind, with long names that have direction marks. */
import { createApp, defineSettings } from '@settee/boot'
import { dynamicSettings } from '@settee/config'
import { withBusinessKey } from '@settee/kit'
import { consume, producer, topic } from '@settee/mq'
import { log } from '@settee/observe/internal/log'
import { defineSaga, orchestrate, sagaEvent, sagas } from '@settee/saga'
import { jobs, schedule } from '@settee/scheduler'
import { locks, sequences } from '@settee/state'
import type { TestControlPlane } from '@settee/test-support/control-plane'
import { defineWorkflow, workflows } from '@settee/workflow/internal'
import { openTestShop } from './shop.ts'

export const oddText = `pay \u202Egnp.0001 ${'W'.repeat(100)}`
/** For names that allow only letters. */
export const longName = `long${'m'.repeat(56)}`

const approved = sagaEvent<string>('approved')

function fail(): never {
  throw new Error(`${oddText} ${'the bank has refused the payment; '.repeat(20)}`)
}

/** Returns the xid of the transaction. */
export async function addOddWork(
  stack: AsyncDisposableStack,
  plane: TestControlPlane,
): Promise<string> {
  const orders = topic<string>(longName)
  const saga = defineSaga(longName).waitFor('approval', approved)
  const workflow = defineWorkflow(longName, async (flow) => flow.waitFor(approved))
  const app = await createApp({ name: longName })
    .use([log, dynamicSettings])
    .use(defineSettings('shop', { fee: { type: 'string', default: oddText, summary: oddText } }))
    .use([orchestrate(saga), orchestrate(workflow), consume(orders, fail, { maxAttempts: 1 })])
    .use(schedule(longName, { maxAttempts: 1 }, fail))
    .start({ argv: ['--url', plane.url, '--namespace=staging', '--log.level=off'] })
  stack.defer(() => app.stop())
  const ctx = app.context
  const shop = stack.adopt(openTestShop(plane.addressOf('tx')), (one) => one.close())
  const [xid] = await Promise.all([
    shop.purchase({ name: oddText, failure: oddText }),
    withBusinessKey(oddText.slice(0, 100), () => shop.purchase({ row: 2 })),
    sagas(ctx).start(saga, undefined, { id: oddText }),
    workflows(ctx).start(workflow, undefined, { id: oddText }),
    jobs(ctx).enqueue(longName, oddText, { id: oddText }),
    // An earlier release started sagas with this id.
    jobs(ctx).enqueue(`saga:${longName}@1`, [], { id: '..' }),
    producer(ctx).send(orders, oddText, { keys: [oddText] }),
    locks(ctx).acquire(oddText, { owner: oddText, leaseMs: 3_600_000 }),
    sequences(ctx).next(oddText),
  ])
  return xid
}
