import assert from 'node:assert/strict'
import { it } from 'node:test'
import * as v from 'valibot'
import { drive } from '../../test/support/driven-workflow.ts'
import { encodeInput } from '../values.ts'

const cents = v.pipe(
  v.number(),
  v.transform((euros) => euros * 100),
)
const date = v.pipe(
  v.string(),
  v.transform((text) => new Date(text)),
)
const [day, nextDay] = ['2027-01-01', '2027-01-02']

for (const [name, field, first, next, options, expected] of [
  ['a converted number', cents, 5, 500, {}, 500],
  ['a number that was converted back', cents, 5, 5, {}, 500],
  ['a converted number with a limit', v.pipe(v.number(), v.maxValue(1000), cents), 5, 500, {}, 500],
  [
    'a new number with a limit',
    v.pipe(v.number(), v.maxValue(1000), cents),
    5,
    600,
    {},
    /isParsed/,
  ],
  ['a converted Date', date, day, new Date(nextDay), {}, new Date(nextDay)],
  ['a text for a Date', date, day, nextDay, {}, new Date(nextDay)],
  ['a missing field with a default', v.optional(v.number(), 7), 1, undefined, {}, 7],
  ['a number that is said to be converted', cents, 5, 600, { isParsed: true }, 600],
  ['a number that is said not to be', cents, 5, 6, { isParsed: false }, 600],
  ['a number that could be either', cents, 5, 600, {}, /isParsed/],
  ['a converted number for another version', cents, 5, 500, { version: 2 }, /isParsed/],
  ['an invalid value', v.number(), 5, 'five', {}, /is invalid/],
] as const) {
  it(`continueAsNew with ${name}`, async () => {
    const schema = v.object({ field, round: v.number() }) as never
    const seen: unknown[] = []
    let payload = encodeInput({ field: first, round: 0 })
    for (const generation of [0, 1, 2]) {
      const { instance } = await drive(
        (flow, input: { field: unknown }) => {
          seen[generation] = input.field
          return flow.continueAsNew({ field: next, round: generation + 1 }, options)
        },
        { schema, payload, generation },
      )
      if (expected instanceof RegExp) return assert.match(instance.fault!.message, expected)
      payload = instance.history.close!.value!
    }
    assert.deepEqual(seen.slice(1), [expected, expected])
  })
}
