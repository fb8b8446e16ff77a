import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeHessian, encodeHessian, java, type JavaType } from './index.ts'

function receive<Value>(untyped: unknown, type: JavaType<Value>): Value {
  return decodeHessian(encodeHessian(untyped, 'dubbo'), 'dubbo', type)
}

function send(value: unknown, type: JavaType): unknown {
  return decodeHessian(encodeHessian(value, 'dubbo', type), 'dubbo')
}

const tag = (name: string, content: unknown) => ({ $class: `java.util.${name}`, $: content })
const mapOf = (...keys: unknown[]) => new Map(keys.map((key) => [key, 1]))
const counts = java.stringMap(java.nullable(java.int))
const guava = (name: string, fields: object) => ({
  $class: `com.google.common.collect.Immutable${name}$SerializedForm`,
  ...fields,
})

test('a changed map keeps its order, but not a class that would sort or refuse its content', () => {
  const record = receive(tag('TreeMap', mapOf('10', '9', 'a')), counts)
  delete record['a']
  record['1'] = 1
  const sent = send(record, counts) as { $class: string; $: Map<string, number> }
  assert.deepEqual([sent.$class, ...sent.$.keys()], ['java.util.LinkedHashMap', '10', '9', '1'])
  const concurrent = receive(tag('concurrent.ConcurrentHashMap', mapOf('a')), counts)
  concurrent['a'] = null
  assert.deepEqual(send(concurrent, counts), new Map([['a', null]]))
})

test('a set that was read as a collection is a list once it is changed, or declared so', () => {
  const collection = java.list(java.int, 'java.util.Collection')
  const items = receive(tag('TreeSet', [1, 2]), collection)
  assert.deepEqual(send(items, collection), tag('TreeSet', [1, 2]))
  assert.deepEqual(send(items, java.list(java.int)), [1, 2])
  assert.deepEqual(send(items, java.array(java.int)), { $class: '[int', $: [1, 2] })
  items.push(1)
  assert.deepEqual(send(items, collection), [1, 2, 1])
})

test('a class that the receiver may lack, or cannot sort, is not sent back', () => {
  const type = java.set(java.object)
  const own = receive({ $class: 'com.acme.Tags', $: [2, 1] }, type)
  assert.deepEqual(send(own, type), tag('LinkedHashSet', [2, 1]))
  const objects = [{ $class: 'com.acme.A' }, { $class: 'com.acme.B' }]
  assert.deepEqual(
    send(receive(tag('TreeSet', objects), type), type),
    tag('LinkedHashSet', objects),
  )
})

test('a null key and the key "null" are never confused', () => {
  assert.deepEqual(send(receive(mapOf(null), counts), counts), mapOf(null))
  assert.deepEqual(send(receive(mapOf('null'), counts), counts), mapOf('null'))
  assert.throws(() => receive(mapOf('null', null), counts), { code: 'SETTEE_HESSIAN_BAD_VALUE' })
})

test('a distant date is the last Date, and is sent exactly until it is changed', () => {
  const distant = tag('Date', 2n ** 63n - 1n)
  const date = receive(distant, java.date)
  assert.equal(date.getTime(), 8.64e15)
  assert.deepEqual(send(date, java.date), distant)
  for (const timeMs of [5, -8.64e15]) {
    date.setTime(timeMs)
    assert.deepEqual(send(date, java.date), new Date(timeMs))
  }
})

test('a serialized form of Guava that does not fit is refused, and one that expands is limited', () => {
  const list = java.list(java.int)
  for (const [form, type] of [
    [guava('Map', { keys: ['a', 'b'], values: [1] }), counts],
    [guava('Map', { keys: ['a', 'a'], values: [1, 2] }), counts],
    [guava('Map', { keys: ['a'], values: [1] }), list],
    [guava('List', { elements: [1] }), counts],
    [guava('List', { elements: ['a'] }), list],
    [guava('List', {}), list],
    [guava('Multiset', { elements: [1], counts: [-1] }), list],
  ] as const) {
    assert.throws(() => receive<unknown>(form, type), { code: 'SETTEE_HESSIAN_BAD_VALUE' })
  }
  const endless: Record<string, unknown> = guava('AsList', {})
  endless['collection'] = endless
  for (const form of [guava('Multiset', { elements: [1], counts: [2 ** 31 - 1] }), endless]) {
    assert.throws(() => receive(form, list), { code: 'SETTEE_HESSIAN_LIMIT_EXCEEDED' })
  }
})

test('a class with subclasses reads an unknown subclass and a map as itself', () => {
  const base = java.bean('com.acme.Account', { id: java.int })
  const credit = java.bean('com.acme.Credit', { ...base.fields, limit: java.int })
  const type = java.withSubclasses(base, [credit])
  assert.deepEqual(receive({ $class: 'com.acme.Other', id: 1, more: 2 }, type), { id: 1 })
  assert.deepEqual(receive({ id: 1 }, type), { id: 1 })
  assert.deepEqual(send({ id: 1 }, type), { $class: 'com.acme.Account', id: 1 })
  assert.throws(() => send({ $class: 'com.acme.Other', id: 1 }, type), /declared classes/)
})
