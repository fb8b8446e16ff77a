/** Names, forms and stored texts of earlier releases keep working. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { AppContext } from '@settee/boot'
import type { Meter } from '@settee/kit'
import { createOffer } from './admin/actions.ts'
import type { ActionResult, Ordered } from './api.ts'
import { checkSaga, defineSaga } from './index.ts'
import { messageCatalog } from './message-catalog.ts'
import { sagaMetrics } from './metrics.ts'

it('using accepts a plain function in place of fromContext', () => {
  const saga = defineSaga('it').using((ctx) => ctx.identity.name)
  assert.equal(saga.usesOf({ identity: { name: 'shop' } } as AppContext), 'shop')
})

it('a finding has both sentence and message, and an offer has both order and action', () => {
  const pivot = { kind: 'pivot', run() {} } as const
  const [finding] = checkSaga(defineSaga('it').step('a', pivot).step('b', pivot).graph)
  assert.equal(finding!.sentence, finding!.message)
  assert.partialDeepStrictEqual(createOffer('skip'), { action: 'skip', order: 'skip' })
  const outcome: Ordered['outcome'] = 'followed' satisfies ActionResult['outcome']
  assert.equal(outcome, 'followed')
})

it('settee_saga_troubled has the value of settee_saga_blocked', () => {
  const values = new Map<string, number>()
  const gauge = (name: string, _options: unknown, read: () => number) => values.set(name, read())
  sagaMetrics.measure({ gauge } as unknown as Meter, {
    open: () => 5,
    dead: () => 1,
    blocked: () => 2,
    reported: () => 3,
  })
  assert.deepEqual([values.get('settee_saga_troubled'), values.get('settee_saga_blocked')], [2, 2])
})

it('texts that earlier releases have stored in saga logs are recognised', () => {
  assert.deepEqual(messageCatalog.identify('paid has not come within 50 ms'), {
    code: 'saga.eventTimedOut',
    values: { event: 'paid', ms: '50' },
  })
})
