import assert from 'node:assert/strict'
import { test } from 'node:test'
import { netChanges } from './net-changes.ts'

const parse = (text: string) =>
  (text.match(/\S+/g) ?? []).map((change) => {
    const [before, after] = change.split('>').map((value) => (value ? [value] : undefined))
    return { before, after }
  })

for (const [changes, net] of [
  ['a>b b>c', 'a>c'],
  ['b>c a>b', 'a>c'],
  ['>a a>b b>', ''],
  ['a>b b>a', 'a>a'],
  ['>a >a a>b', '>b >a'],
  ['a>a a>', 'a>'],
] as const) {
  test(`the changes "${changes}" amount to "${net}"`, () =>
    assert.deepEqual(netChanges(parse(changes)), parse(net)))
}
