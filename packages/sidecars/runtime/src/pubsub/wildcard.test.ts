import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseWildcard } from './wildcard.ts'

test('a wildcard stands for one level or for the rest of a topic', () => {
  for (const [pattern, matching, others] of [
    ['home/#', 'home home/a home/a/b', 'homes homes/a a/home'],
    ['home/+/temp', 'home/a/temp home/1.5/temp', 'home/temp home/a/b/temp home/a/temps'],
    ['home/+', 'home/a', 'home home/a/b'],
    ['orders.*.paid', 'orders.eu.paid', 'orders.eu.de.paid ordersXeu.paid'],
    ['orders*', 'orders orders-eu orders.a/b', 'order'],
    ['#', 'a a/b', ''],
  ] as const) {
    const { matches } = parseWildcard(pattern)!
    const names = `${matching} ${others}`.trim().split(' ')
    assert.deepEqual(names.filter(matches), matching.split(' '), pattern)
  }
  for (const name of ['c++', 'c#', 'a/#/b', 'a*b']) assert.equal(parseWildcard(name), undefined)
})
