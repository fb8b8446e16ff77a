import assert from 'node:assert/strict'
import { test } from 'node:test'
import { writeValue } from '@settee/bolt/internal'
import { parseValue, toNode, type RawValue } from './value-nodes.ts'

function render(raw: RawValue): string {
  const node = toNode(raw)
  if ('text' in node) return node.isString ? `"${node.text}"` : node.text
  const children = Array.from({ length: node.size }, (_, index) => node.childAt(index))
  return `${node.title}<${children.map(([name, child]) => `${name}=${render(child)}`).join(' ')}>`
}

test('each type is shown as itself, and data that looks like a tag stays data', () => {
  const cases: [unknown, string][] = [
    [
      [-9007199254740993n, '5n', NaN, undefined],
      '[4]<0=-9007199254740993n 1="5n" 2=NaN 3=undefined>',
    ],
    [new Map([['at', new Date(0)]]), 'Map(1)<0=[2]<0="at" 1=1970-01-01T00:00:00.000Z>>'],
    [new Set([Uint8Array.of(1)]), 'Set(1)<0=base64:AQ==>'],
    [{ $bigint: 'ff' }, '{1}<$bigint="ff">'],
    [[{ $bigint: 'ff' }, 1n], '[2]<0={1}<$bigint="ff"> 1=1n>'],
  ]
  for (const [value, expected] of cases)
    assert.equal(render(parseValue(writeValue(value)!)), expected)
})
