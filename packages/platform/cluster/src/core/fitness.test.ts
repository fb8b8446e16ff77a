import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findMismatch, noToken, type Checks } from './fitness.ts'

const node = (tokens: string, rest: Partial<Checks> = {}): Checks => ({
  freeBytes: null,
  tokens: tokens.split(','),
  tokensInUse: [],
  certificate: null,
  isBehind: false,
  ...rest,
})
const signed = (issuer: string, trusted: string): Checks =>
  node('a', { certificate: { expiresAt: 0, issuer, trusted: trusted.split(',') } })
const underRoot = node('a', {
  certificate: { expiresAt: 0, issuer: 'root', intermediates: ['branch'], trusted: ['root'] },
})

test('each step of a rotation is fit, and a step that was left out is not', () => {
  const cases: [own: Checks, leader: Checks, problem?: RegExp][] = [
    [node('new,old'), node('old', { tokensInUse: ['old'] })],
    [node('old'), node('new,old', { tokensInUse: ['old'] })],
    [node('new'), node('new,old', { tokensInUse: ['new'] })],
    [node('new'), node('new,old', { tokensInUse: ['new', 'old'] }), /token old, which services/],
    [node('new'), node('old'), /token is not the leader's/],
    [node('old', { tokensInUse: ['old'] }), node('new')],
    [node(noToken), node('old'), /token is not the leader's/],
    [node('new'), node(noToken), /token is not the leader's/],
    [signed('old', 'old,new'), signed('old', 'old')],
    [signed('branch', 'branch'), underRoot],
    [underRoot, signed('sibling', 'sibling'), /does not trust/],
    [signed('new', 'old,new'), signed('old', 'old,new')],
    [signed('new', 'new'), signed('new', 'old,new')],
    [signed('new', 'old,new'), signed('old', 'old'), /leader does not trust/],
    [signed('new', 'new'), signed('old', 'old,new'), /lacks the authority/],
  ]
  for (const [own, leader, problem = /^$/] of cases) {
    assert.match(findMismatch(own, leader, [leader]) ?? '', problem)
  }
})

test('certificates are compared only if this node and the leader both report one', () => {
  assert.equal(findMismatch(underRoot, undefined, []), undefined)
  assert.equal(findMismatch(underRoot, node('a'), []), undefined)
  assert.equal(findMismatch(node('a'), underRoot, []), undefined)
})
