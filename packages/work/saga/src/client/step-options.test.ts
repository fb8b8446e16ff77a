import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Step } from '@settee/durable/internal'
import { defineSaga, type StepOptions } from './define.ts'

test('a wrapper that passes on a plain Step compiles', () => {
  const inner: StepOptions<object, undefined, number> = { kind: 'pivot', run: () => 1 }
  const outer: typeof inner = { ...inner, run: (seen, step: Step) => inner.run(seen, step) }
  assert.equal(defineSaga('pay').step('debit', outer).graph.start, 'debit')
})

test('using() takes only the result of fromContext()', () => {
  for (const factory of [() => ({}), { create: () => ({}) }]) {
    assert.throws(() => defineSaga('pay').using(factory as never), {
      code: 'SETTEE_SAGA_BAD_OPTION',
      message: 'using() needs fromContext((ctx) => …)',
    })
  }
})
