import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createManualClock } from '@settee/kit'
import { ConnectionCallers, findCaller } from '@settee/wire/internal'
import { emptyPolicy, oldProofsCredential } from './core/policy.ts'
import { Permissions } from './permissions.ts'
import { PolicyAccess } from './policy-access.ts'
import { TestAccess } from '../test/support/test-access.ts'
import {
  createProver,
  describeToken,
  generateToken,
  ProofVerifier,
  signChallenge,
} from './tokens.ts'

test('a kept permission follows the rules, and a refusal names caller, resource and file', () => {
  const site = new TestAccess()
  const { caller } = site.createToken('mail')
  const permission = site.access.permission('send', 'orders')
  assert.equal(permission.check(caller), undefined)
  site.setRules({ topics: { orders: { send: ['order'] } } }, 'shop')
  const error = permission.check(caller)!
  assert.deepEqual([error.code, error.retryable], ['SETTEE_ACCESS_DENIED', false])
  assert.match(error.message, /"mail" may not send to the topic "orders".* access\/shop/)
  site.setRules({ mode: 'monitor', topics: { orders: { send: ['order'] } } }, 'shop')
  assert.equal(permission.check(caller) ?? permission.check(caller), undefined)
  assert.partialDeepStrictEqual(site.traffic(), [{ allowed: 1, refused: 1, wouldRefuse: 2 }])
})

test('a kept permission decides and counts for each caller, also after the rules change', () => {
  const site = new TestAccess()
  const callers = ['order', 'mail', 'stock'].map((name) => site.createToken(name).caller)
  const permission = site.access.permission('send', 'orders')
  for (const allowed of ['order', 'mail', 'stock']) {
    site.setRules({ topics: { orders: { send: [allowed] } } }, 'shop')
    for (const caller of [...callers, ...callers])
      assert.equal(permission.check(caller) === undefined, caller.name === allowed)
  }
  const rows = callers.map(({ name }) => ({ caller: name, allowed: 2, refused: 4 }))
  assert.partialDeepStrictEqual(site.traffic(), rows)
})

test('names that clients choose are bounded, every attempt is counted, and the cache recovers', () => {
  const permissions = new Permissions()
  const first = permissions.get('send', 'first')
  assert.equal(permissions.get('send', 'first'), first)
  for (let i = 0; i < 21_000; i++) permissions.get('send', `t${i}`).check(undefined)
  assert.notEqual(permissions.get('send', 'first'), first)
  const { rows, overflowCount } = permissions.collect()
  assert.deepEqual([rows.length, overflowCount], [20_000, 1000])
  first.check(undefined)
  permissions.get('send', 'x'.repeat(600)).check(undefined)
  const batch = { rows: [{ resource: 'first', allowed: 1 }], overflowCount: 1 }
  assert.partialDeepStrictEqual(permissions.collect(), batch)
  assert.equal(permissions.totalOf('allowed'), 21_002)
})

test('a proof is valid for its contract until its token is revoked; a second token stays valid', () => {
  const site = new TestAccess()
  const [old, next] = [site.createToken('order'), site.createToken('order')]
  const proof = old.access.proofFor('Payment')!
  assert.equal(site.access.proofFor('Payment'), undefined)
  assert.equal(site.access.callerOfProof(proof, 'Stock'), undefined)
  assert.deepEqual(site.access.callerOfProof(proof, 'Payment'), old.caller)
  assert.equal(site.access.callerOfProof(proof, 'Stock'), undefined)
  site.revoke(old.id)
  assert.equal(site.access.callerOfProof(proof, 'Payment'), undefined)
  assert.equal(site.access.callerOfToken(old.token), undefined)
  assert.equal(
    site.access.callerOfProof(next.access.proofFor('Payment')!, 'Payment')?.name,
    'order',
  )
})

test('wrong proofs cause a bounded number of signature checks, and do not affect cached ones', () => {
  const [clock, token] = [createManualClock(), generateToken()]
  const [verifier, prove] = [new ProofVerifier(clock), createProver(token)]
  verifier.setKeys([{ ...describeToken(token), service: 'order' }])
  assert.ok(verifier.callerOfProof(prove('A')!, 'A'))
  for (let i = 0; i < 200; i++) {
    for (const contract of ['A', 'B'])
      assert.equal(verifier.callerOfProof(prove('C')!, contract), undefined)
    assert.equal(verifier.callerOfProof(`1.${i}`, 'B'), undefined)
  }
  assert.ok(verifier.callerOfProof(prove('A')!, 'A'))
  assert.equal(verifier.checkCount, 51)
  clock.advance(1000)
  assert.ok(verifier.callerOfProof(prove('B')!, 'B'))
})

test('while wrong proofs suspend the checks, a correct one gets a retryable refusal', () => {
  const [clock, token] = [createManualClock(), generateToken()]
  const access = new PolicyAccess({ clock, token, onError: assert.ifError })
  const keys = [{ ...describeToken(token), service: 'order' }]
  access.setPolicy({ ...emptyPolicy, credentials: { stamp: 1, keys, revoked: [] } })
  const call = (contract: string, signed: string, claimed = '') => {
    const headers = { 'settee-caller': access.proofFor(signed), 'settee-caller-contract': claimed }
    const request = { header: (name: string) => headers[name as keyof typeof headers] }
    const found = findCaller(access, contract, request, new ConnectionCallers(undefined))
    return found instanceof Error ? [found.code, found.retryable] : found?.name
  }
  // Proofs that Dubbo passes on do not use up the limit.
  for (let i = 0; i < 60; i++) assert.equal(call('A', 'Upstream', 'Upstream'), undefined)
  assert.deepEqual(call('A', 'Wrong'), ['SETTEE_WIRE_BAD_PROOF', false])
  for (let i = 0; i < 60; i++) call('A', 'Wrong')
  for (const claimed of ['', 'A', 'Upstream'])
    assert.deepEqual(call('A', 'A', claimed), ['SETTEE_ACCESS_PROOF_UNCHECKED', true])
  assert.equal(call('A', 'Upstream', 'Upstream'), undefined)
  clock.advance(1000)
  assert.equal(call('A', 'A'), 'order')
})

test('only a listed proxy names callers, and only at other sites', () => {
  const site = new TestAccess({ proxies: ['gateway'] })
  const [gateway, order] = [site.createToken('gateway').caller, site.createToken('order').caller]
  const remote = { name: 'teller@bank', verifiedBy: 'proxy', credential: gateway.credential }
  assert.deepEqual(site.access.callerBehind(gateway, 'teller@bank'), remote)
  assert.equal(site.access.callerBehind(order, 'teller@bank'), order)
  for (const name of ['support', '@bank', 'a@b@c', '*@bank'])
    assert.equal(site.access.callerBehind(gateway, name), gateway)
})

/** A caller and a provider, each with its own clock. The caller's wall clock is a year behind. */
function createPair() {
  const token = generateToken()
  const keys = [{ ...describeToken(token), service: 'order' }]
  const start = (now: number) => {
    const clock = createManualClock()
    const shifted = {
      ...clock,
      now: () => now + clock.monotonic(),
      monotonic: () => clock.monotonic(),
    }
    const access = new PolicyAccess({
      clock: shifted as typeof clock,
      token,
      onError: assert.ifError,
    })
    const setRevoked = (...revoked: string[]) =>
      access.setPolicy({ ...emptyPolicy, credentials: { stamp: 1, keys, revoked } })
    setRevoked()
    access.time.receive(planeTime)
    return { clock, access, setRevoked }
  }
  const [caller, provider] = [start(planeTime - 365 * 86_400_000), start(planeTime)]
  const isAccepted = (proof = caller.access.proofFor('A')!) =>
    provider.access.callerOfProof(proof, 'A') !== undefined
  let time = planeTime
  /** Lets minutes pass, in which `listeners` reach the control plane. */
  const pass = (minutes: number, listeners: readonly (typeof caller)[], jumpMs = 0): void => {
    time += jumpMs
    for (let count = 0; count < minutes; count++) {
      time += 60_000
      for (const { clock } of [caller, provider]) clock.advance(60_000)
      for (const { access } of listeners) {
        access.time.receive(time)
        assert.ok(isAccepted())
      }
    }
  }
  return { caller, provider, isAccepted, pass }
}

const planeTime = Date.UTC(2030, 0)

test("a proof expires by the control plane's time, except for a request that is running", () => {
  const { caller, provider, isAccepted, pass } = createPair()
  const proof = caller.access.proofFor('A')!
  pass(14, [caller, provider])
  assert.ok(isAccepted(proof))
  pass(3, [caller, provider])
  assert.equal(isAccepted(proof), false)
  assert.match(provider.access.explainProof(proof)!, /expired/)
  assert.equal(provider.access.callerOfProof(proof, 'A', true)?.name, 'order')
  const [, id, epoch, signature] = proof.split('.')
  for (const form of [`1.${id}`, `1.${id}.${epoch}`, `2.${id}`, `2.${id}.${Number(epoch) + 3}`])
    assert.equal(isAccepted(`${form}.${signature}`), false, form)
})

test('calls go on without the control plane, and when its time jumps', () => {
  const { caller, provider, isAccepted, pass } = createPair()
  for (const listeners of [[], [provider], [caller]]) {
    pass(60, listeners)
    assert.ok(isAccepted())
  }
  for (const jumpMs of [86_400_000, -2 * 86_400_000, 86_400_000])
    pass(5, [provider, caller], jumpMs)
  pass(5, [caller, provider], -86_400_000)
})

test('old proofs are never sent, and accepted only until they are revoked', () => {
  const { caller, provider, isAccepted } = createPair()
  const old = signChallenge(caller.access.token, 'A')!
  assert.match(caller.access.proofFor('A')!, /^2\./)
  provider.setRevoked(oldProofsCredential)
  assert.ok(isAccepted(old))
  provider.clock.advance(5000)
  assert.equal(isAccepted(old), false)
})
