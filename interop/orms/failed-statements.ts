/** The text of an ORM's error names the database's reason, and has none of the statement's values. */
import assert from 'node:assert/strict'
import { inspect } from 'node:util'
import { describeEntry, describeError, messageOf } from '@settee/kit/internal'

type Failure = readonly [run: () => Promise<unknown>, reason: RegExp]

export interface Statements {
  insert(row: { owner: string; money: string; note?: string }): Promise<unknown>
  /** Further calls that fail, and that use `value`. */
  others?(value: string): readonly Failure[]
}

/** Has the separators and quotes of the error messages around each marker. */
const value = `IBAN - a: "IBAN" it's\n    at IBAN`

export async function checkFailedStatements(orm: Statements): Promise<void> {
  const row = { owner: value, money: '1.00' }
  await orm.insert({ ...row })
  const failures: readonly Failure[] = [
    [
      () => orm.insert({ ...row }),
      /duplicate key.*account_owner_key.*23505|Duplicate entry.*'owner'.*code/,
    ],
    [
      () => orm.insert({ owner: 'IBAN', money: value }),
      /invalid input syntax for type numeric.*22P02|Incorrect decimal value.*`money`|argument `money`/,
    ],
    [() => orm.insert({ ...row, owner: value + value }), /too long/],
    [() => orm.insert({ owner: 'IBAN', money: '1e20', note: value }), /overflow|out of range/i],
    ...(orm.others?.(value) ?? []),
  ]
  for (const [run, reason] of failures) {
    const error = await run().then(
      () => assert.fail(`no error for ${reason}`),
      (thrown: Error) => thrown,
    )
    const before = inspect(error, { depth: null })
    const wrapped = new Error(`the payout has failed: ${error.message}`, { cause: error })
    for (const one of [error, wrapped, new Error('not stored', { cause: error })]) {
      assert.match(describeError(one), reason)
      const texts = [describeError(one), messageOf(one), describeEntry(one, { failure: one })]
      assert.doesNotMatch(JSON.stringify(texts), /IBAN/)
    }
    assert.doesNotMatch(describeError(new Error(wrapped.message)), /IBAN/)
    assert.equal(inspect(error, { depth: null }), before)
  }
}
