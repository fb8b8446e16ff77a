import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeHessian, encodeHessian, java, type JavaType } from '@settee/hessian'
import { generalize } from '../dubbo/generic.ts'
import { ValueCopier } from './copy-value.ts'

const counts = java.stringMap(java.int)
const node: JavaType = java.bean('a.Node', { self: java.lazy(() => node) })
const anyNode = java.subclasses('a.Base', [node])
const tag = (className: string, content: unknown) => ({ $class: className, $: content })
const sentMap = new Map([
  ['2', 1],
  [null, 2],
  ['1', 3],
])

test('the copy of a value from Java is encoded as Java has sent it', () => {
  const cyclic: Record<string, unknown> = { $class: 'a.Node' }
  cyclic['self'] = cyclic
  const cases: [unknown, JavaType][] = [
    [tag('java.util.LinkedHashMap', sentMap), counts],
    [tag('java.util.LinkedList', [cyclic]), java.list(node)],
    [tag('java.util.Date', 2n ** 63n - 1n), java.date],
    [{ $class: 'java.sql.Timestamp', value: new Date(1) }, java.date],
    [cyclic, anyNode],
    [
      { $class: 'a.Both', one: cyclic, any: cyclic },
      java.bean('a.Both', { one: node, any: anyNode }),
    ],
  ]
  for (const [sent, type] of cases) {
    const bytes = encodeHessian(sent, 'dubbo')
    const copy = new ValueCopier().copy(decodeHessian(bytes, 'dubbo', type), type)
    assert.deepEqual(encodeHessian(copy, 'dubbo', type), bytes, type.className)
  }
})

test('a generic caller gets the null key of a map from Java', () => {
  const value = decodeHessian(encodeHessian(sentMap, 'dubbo'), 'dubbo', counts)
  assert.deepEqual(generalize(value, counts), sentMap)
})
