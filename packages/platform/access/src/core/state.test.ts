import assert from 'node:assert/strict'
import { test } from 'node:test'
import { applyUpdate, isOfOtherControlPlane, stampsOf, updateFor, type Policy } from './policy.ts'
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
  assert.throws(() => restored.restore({ ...state.toSnapshot(), format: 3 }), newer)
  assert.throws(() => apply(state, { kind: 'later' } as never), newer)
})

test('changes after a restore remove no lost rule or revocation, even if no process was connected', () => {
  const [state, restored] = [new AccessState(), new AccessState()]
  const updateOf = (own: Policy) =>
    updateFor(stampsOf(own), restored.policy, restored.findLost(stampsOf(own)))
  const change = (one: Change) => restored.apply({ ...one, at: 90, stamp: 90 })
  apply(state, { kind: 'addToken', token: tokenOf('stolen') })
  const older = state.policy
  restored.restore(JSON.parse(JSON.stringify(state.toSnapshot())))
  apply(state, { kind: 'revokeToken', id: 'stolen' })
  apply(state, { kind: 'setFile', name: 'lost', rules: {}, ifVersion: 0 })

  change({ kind: 'addToken', token: tokenOf('new') })
  change({ kind: 'revokeCertificate', fingerprint: 'f' })
  change({ kind: 'setFile', name: 'other', rules: {}, ifVersion: 0 })
  const kept = applyUpdate(state.policy, updateOf(state.policy))
  assert.equal(kept.rules, state.policy.rules)
  assert.deepEqual(kept.credentials.revoked, ['stolen', 'f'])
  assert.deepEqual(
    kept.credentials.keys.map(({ id }) => id),
    ['new'],
  )
  assert.deepEqual(updateOf(kept).lost, { rules: true, credentials: true })
  assert.equal(updateOf(kept).credentials, undefined)
  assert.deepEqual(applyUpdate(older, updateOf(older)), restored.policy)

  change({ kind: 'publish' })
  assert.deepEqual(applyUpdate(kept, updateOf(kept)), restored.policy)
})

test('a restored control plane is not taken for another one, also after a publish', () => {
  const [state, restored, other] = [new AccessState(), new AccessState(), new AccessState()]
  const change = (one: AccessState, stamp: number) => one.apply({ kind: 'publish', at: 0, stamp })
  change(other, 5)
  change(state, 10)
  restored.restore(structuredClone(state.toSnapshot()))
  change(state, 20)
  const cached = { ...state.policy, origin: state.origin }
  const isOther = (one: AccessState) =>
    isOfOtherControlPlane(cached, one.updateFor(stampsOf(cached)))
  assert.deepEqual([state, restored, other].map(isOther), [false, false, true])
})
