import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AccessState, limits, type Change } from './state.ts'

const apply = (state: AccessState, change: Change) => state.apply({ ...change, at: 5, stamp: 5 })
const tokenOf = (id: string) => ({ id, service: 'order', publicKey: 'key', tokenHash: 'hash' })

test('a file changes only at the expected version, which a deletion does not reset', () => {
  const state = new AccessState()
  const set = (rules: {} | null, ifVersion: number) =>
    apply(state, { kind: 'setFile', name: 'a', rules, ifVersion })
  assert.equal(set({}, 0), undefined)
  assert.match(set({}, 0)!, /at version 1/)
  assert.equal(set(null, 1) ?? set({}, 0), undefined)
  assert.match(set({}, 1)!, /at version 3/)
  assert.match(set({ proxies: ['x'.repeat(limits.maxRulesLength)] }, 3)!, /are the limit/)
  assert.partialDeepStrictEqual(state.policy.rules, { stamp: 7, version: 3 })
})

test('a snapshot has the whole state, the policy has no hash, and newer data is refused', () => {
  const [state, restored] = [new AccessState(), new AccessState()]
  apply(state, { kind: 'setFile', name: 'a', rules: { proxies: ['gw'] }, ifVersion: 0 })
  for (const id of ['old', 'new']) apply(state, { kind: 'addToken', token: tokenOf(id) })
  apply(state, { kind: 'revokeToken', id: 'old' })
  apply(state, { kind: 'revokeCertificate', fingerprint: 'f' })
  restored.restore(JSON.parse(JSON.stringify(state.toSnapshot())))
  assert.deepEqual(restored, state)
  const keys = [{ id: 'new', service: 'order', publicKey: 'key' }]
  assert.deepEqual(restored.policy.credentials, { stamp: 8, keys, revoked: ['f', 'old'] })
  const newer = { code: 'SETTEE_FORMAT_NEWER' }
  assert.throws(() => restored.restore({ ...state.toSnapshot(), format: 2 }), newer)
  assert.throws(() => apply(state, { kind: 'later' } as never), newer)
})
