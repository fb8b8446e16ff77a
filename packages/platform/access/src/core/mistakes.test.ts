import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findSimilar, warnOfLostProxies, warnOfTypos } from './mistakes.ts'
import type { RuleFile } from './rule-file.ts'
import { describeDecision } from './describe.ts'
import { RuleSet, type Attempt } from './rule-set.ts'

const call: Attempt = { caller: 'order', action: 'call', resource: 'Payment', member: 'refund' }
const traffic: Attempt[] = [call, { ...call, action: 'send', resource: 'orders', member: '' }]
const compile = (...files: RuleFile[]) =>
  new RuleSet(files.map((rules, index) => ({ name: `f${index}`, rules })))

test('a new caller that is one edit from an observed one is reported once', () => {
  const file: RuleFile = {
    contracts: {
      Paymnet: { call: ['ordr'], provide: ['ordr'] },
      Payment: { methods: { Xefund: { call: ['order'] } } },
    },
    topics: { order: { send: ['order'] } },
    proxies: ['gatewayy'],
  }
  const suggestions = warnOfTypos({}, file, traffic, ['gateway']).map((one) => one.split('"')[3])
  assert.deepEqual(suggestions, ['order', 'gateway'])
  assert.deepEqual(warnOfTypos(file, { ...file, mode: 'monitor' }, traffic, []), [])
})

test('observed, unrelated and wildcard names are not reported', () => {
  const file: RuleFile = {
    contracts: { Payment: { call: ['order', 'order*', 'orders', 'anonymous'] } },
    topics: { 'order*': { send: [] }, offers: { send: [] } },
    jobs: { order: { run: [] } },
  }
  assert.deepEqual(warnOfTypos({}, file, traffic, ['orders']), [])
})

test('a key with a prefix is suggested in the form that the rule uses', () => {
  const known = ['order||settlement', 'order||cart/*']
  const names = ['setlement', 'crat/*', 'ordr||*', 'order||setlement', 'stock||*']
  assert.deepEqual(
    names.map((name) => findSimilar(name, known)),
    ['settlement', 'cart/*', 'order||*', 'order||settlement', undefined],
  )
})

test('a name that differs by a letter, in case or by a qualifier is suggested', () => {
  const known = ['shop.Payment', 'refund', 'orders', 'saga:pay', 'mail||cart/*']
  const names = ['shop.Paymnet', 'Payment', 'Xefund', 'ORDERS', 'ns%orders', 'pay', 'mail*', 'ay']
  assert.deepEqual(
    names.map((name) => findSimilar(name, known)),
    [
      'shop.Payment',
      'shop.Payment',
      'refund',
      'orders',
      'orders',
      'saga:pay',
      'mail||*',
      undefined,
    ],
  )
})

test('a proxy that stops counting is reported if other sites have called', () => {
  const monitored: RuleFile = { mode: 'monitor', proxies: ['gateway'] }
  const [before, remote] = [compile(monitored), [{ ...call, caller: 'order@shop' }]]
  const after = compile(monitored, { contracts: { Stock: { call: [] } } })
  assert.match(warnOfLostProxies(before, after, remote).join(), /"gateway"/)
  assert.deepEqual(warnOfLostProxies(before, after, traffic), [])
  assert.deepEqual(warnOfLostProxies(before, before, remote), [])
})

test('a refusal mentions proxies only if a local caller meets a rule for other sites', () => {
  const describe = (caller: string, entry: string): string => {
    const attempt = { ...call, caller }
    const rules = compile({ contracts: { Payment: { call: [entry] } } })
    return describeDecision(attempt, rules.decide(attempt))
  }
  assert.match(describe('gateway', 'order@shop'), /belongs in proxies$/)
  assert.match(describe('mail@shop', 'order@shop'), /add it there$/)
  assert.match(describe('mail', 'order'), /add it there$/)
})
