import assert from 'node:assert/strict'
import { test } from 'node:test'
import { applyTargetEdit, readTargetLeniently } from './path-edit.ts'

test('a filter sees every spelling of a path alike, and the query as it was sent', () => {
  for (const path of ['/admin/x', '//admin/x', '/%61dmin/x', '/admin;a=1/x', '/;/admin%2fx'])
    assert.equal(readTargetLeniently(`${path}?a=%2f`), '/admin/x?a=%2f')
})

const edits = [
  ['/p/shop%2Fissues', '/p/shop/issues?t=1', '/p/shop%2Fissues?t=1'],
  ['/p/shop%2Fissues?a', '/v2/p/shop/issues?a', '/v2/p/shop%2Fissues?a'],
  ['/api/shop%2Fissues', '/shop/issues', '/shop%2Fissues'],
  ['/v1/shop%2fissues', '/v2/shop/issues', '/v2/shop%2fissues'],
  ['/p/shop%2Fissues', '/p/shop/issues/7', '/p/shop%2Fissues/7'],
  ['/old/a//b;jsessionid=1', '/new/a/b', '/new/a//b;jsessionid=1'],
  ['/old/%7e%c3%a9\\x', '/new/~%C3%A9/x', '/new/%7e%c3%a9\\x'],
  ['/shop%2Fissues', '/login', '/login'],
  ['/a/b', '/a%2Fb', '/a%2Fb'],
  // The change surrounds the escape, or has two readings.
  ['/v1/shop%2Fissues/a', '/v2/shop/issues/b', undefined],
  ['/a%2Fb', '/a/a/b', undefined],
  ['/a;jsessionid=1', '/a.json', undefined],
] as const

for (const [sent, edited, forwarded] of edits) {
  test(`${sent}, changed to ${edited}, is ${forwarded ?? 'refused'}`, () => {
    assert.equal(applyTargetEdit(sent, edited), forwarded)
  })
}
