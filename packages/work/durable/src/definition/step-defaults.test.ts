import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createSeededRandom, SetteeError } from '@settee/kit'
import { withOrigin } from '../core/error-origin.ts'
import type { StepEnding } from '../core/step-ending.ts'
import { classifyFailure } from '../core/step-mistakes.ts'
import { badOption } from '../errors.ts'
import { checkStepDefaults } from './step-defaults.ts'
import { readStepOptions, type AttemptOptions } from './step-options.ts'
import { refuse } from '@settee/kit'

const hourMs = 3_600_000
const endless = { retryForMs: Infinity }
const down = new Error('down')
const coded = (code: string, cause?: unknown) => new SetteeError(code, false, code, { cause })
const noTable = coded('SETTEE_TX_BARRIER_MISSING')

/** Throws the errors, and then the last one again, until the retries end or a year has passed. */
function attempt([step = {}, ...inherited]: readonly AttemptOptions[], errors: unknown[] = [down]) {
  const policy = readStepOptions(step, createSeededRandom(1)).policyWith(...inherited)
  const endings: (StepEnding & { at: number })[] = []
  for (let at = 0; at < 365 * 24 * hourMs; at += endings.at(-1)!.retryMs ?? Infinity) {
    const error = errors[endings.length] ?? errors.at(-1)
    endings.push({ ...withOrigin(classifyFailure(error, endings, policy, at), error, endings), at })
  }
  return endings
}

it('the nearest level that sets a limit decides', () => {
  for (const [levels, count] of [
    [[{ maxAttempts: 1 }, endless], 1],
    [[{}, { maxAttempts: 5 }, endless], 5],
    [[{}, {}, { ...endless, maxAttempts: 4 }], 4],
    [[{ retryForMs: 500 }, { maxAttempts: 1 }], 2],
  ] as const) {
    assert.equal(attempt(levels).length, count)
  }
})

it('by default a step is retried without end, and is an incident after a minute', () => {
  const endings = attempt([])
  assert.ok(endings.at(-1)!.at > 363 * 24 * hourMs)
  for (const { at, incident, retryMs } of endings)
    assert.deepEqual([incident === 'outage', typeof retryMs], [at >= 60_000, 'number'])
})

it('a duration is an incident after a minute, and ends on time', () => {
  const endings = attempt([{ retryForMs: hourMs }])
  const last = endings.pop()!
  assert.deepEqual([last.at, last.incident], [hourMs, undefined])
  for (const { at, incident } of endings) assert.equal(incident === 'outage', at >= 60_000)
})

it('a step that waits also stops a worker of 0.3.0', () => {
  const [{ incident, undecided, isHopeless }] = attempt([
    { maxAttempts: 1 },
    { whenExhausted: 'wait' },
  ])
  assert.deepEqual([incident, typeof undecided, isHopeless], ['outage', 'string', true])
})

it('a year of retries stores few attempts and one stack, however short the backoff', () => {
  for (const error of [down, noTable]) {
    const endings = attempt([{ ...endless, backoff: { minMs: 1, maxMs: 1 } }], [error])
    assert.ok(endings.length < 700 && endings.at(-1)!.retryMs === 24 * hourMs)
    assert.equal(endings.filter(({ stack }) => stack?.includes(import.meta.url)).length, 1)
  }
})

it('refusals and declared errors end at once, even if a mistake has caused them', () => {
  const step = { ...endless, whenExhausted: 'wait', refusesOn: ['SETTEE_ACCESS_DENIED'] } as const
  for (const error of [refuse('no'), coded('DECLINED', noTable), coded('SETTEE_ACCESS_DENIED')])
    assert.deepEqual(
      attempt([step], [error]).map(({ incident }) => incident),
      [undefined],
    )
})

it('a mistake is found in wrappers, and uses up neither attempts nor the duration', () => {
  const wrapped = [
    new Error('x', { cause: noTable }),
    new AggregateError([down, noTable]),
    coded('SETTEE_TX_ROLLED_BACK', noTable),
  ]
  const endings = attempt([], [...wrapped, coded('SETTEE_WORKFLOW_FAILED', noTable)])
  assert.equal(endings.length, 4)
  assert.deepEqual(
    endings.filter(({ incident }) => incident).map(({ cause, retryMs }) => [cause, retryMs]),
    [1000, 2000, 4000].map((ms) => [noTable.code, ms]),
  )
  assert.equal(attempt([{ retryForMs: 500 }], [down, ...wrapped, down]).at(-1)!.at, 8000)
})

it('refuses invalid defaults', () => {
  for (const bad of [
    5,
    null,
    { retryFor: 1 },
    { retryForMs: '1h' },
    { retryForMs: NaN },
    { whenExhausted: 'x' },
  ])
    assert.throws(() => checkStepDefaults(bad as never, badOption), {
      code: 'SETTEE_SAGA_BAD_OPTION',
    })
})
