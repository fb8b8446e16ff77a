import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AccessAction } from '@settee/kit'
import fc from 'fast-check'
import { reduceRules } from './reduced-rules.ts'
import { findProblems, type RuleFile } from './rule-file.ts'
import { RuleSet, type NamedRuleFile } from './rule-set.ts'
import { findNewFeature } from './spellings.ts'
import { AccessState, settleNames, type Change } from './state.ts'
import { listNames } from './unused-names.ts'

const nameFiles = (files: readonly RuleFile[]): NamedRuleFile[] =>
  files.map((rules, index) => ({ name: `f${index}`, rules, format: 2 }))
function decide(files: readonly NamedRuleFile[], attempt: string): string {
  const [caller = '', action, resource = '', member = ''] = attempt.split(' ')
  return new RuleSet(files).decide({ caller, action: action as AccessAction, resource, member })
    .outcome
}

test('a denial wins over every allowance, and a list of only denials leaves the others alone', () => {
  const files = nameFiles([
    {
      topics: { orders: { send: ['*', 'reports'] }, 'pay*': { send: ['order'] } },
      contracts: { Pay: { call: ['*', '!mail'], methods: { refund: { call: ['mail', 'ops'] } } } },
    },
    { topics: { '*': { send: ['!reports', '!*@bank'] }, payouts: { send: ['!test*'] } } },
    { mode: 'monitor', topics: { orders: { send: ['!mail'] }, news: { send: ['reports'] } } },
  ])
  for (const [attempt, outcome] of [
    ['reports send orders', 'refused'],
    ['reports send news', 'refused'],
    ['order send orders', 'allowed'],
    ['mail send orders', 'wouldRefuse'],
    ['anonymous send other', 'allowed'],
    ['teller@bank send other', 'refused'],
    ['reports@shop send other', 'allowed'],
    ['order send payouts', 'allowed'],
    ['mail send payouts', 'refused'],
    ['reports consume orders', 'allowed'],
    ['mail call Pay refund', 'refused'],
    ['ops call Pay refund', 'allowed'],
  ]) {
    assert.equal(decide(files, attempt!), outcome, attempt)
  }
  const rules = new RuleSet(nameFiles([{ proxies: ['gw*'] }, { proxies: ['!gw-test'] }]))
  assert.deepEqual([rules.isProxy('gw-1'), rules.isProxy('gw-test')], [true, false])
  assert.ok(!new RuleSet(files).isNamed('test1'))
})

test('a file that release 0.2.0 has stored denies, and admits nobody whom that release refused', () => {
  const topics = {
    '*': { send: [] },
    a: { send: ['*', '!reports'] },
    b: { consume: ['!reports'] },
    'c.d': { send: ['order'] },
  }
  const attempts = ['reports send a', 'order send a', 'order consume b', 'order send c%2Ed']
  assert.deepEqual(
    attempts.map((one) => decide([{ name: 'old', rules: { topics } }], one)),
    ['refused', 'allowed', 'refused', 'refused'],
  )
  assert.deepEqual(
    attempts.map((one) => decide(nameFiles([{ topics }]), one)),
    ['refused', 'allowed', 'allowed', 'allowed'],
  )
})

test('a rule protects a resource under the name that its users write', () => {
  const files = nameFiles([
    {
      topics: { 'orders.paid': { send: [] }, '订单/*': { send: [] }, 'a%2Eb': { send: [] } },
      groups: { 'mail.eu': { consume: [] } },
      contracts: {
        'SHOP@@stock': { provide: [] },
        'shop.Cart@DEFAULT': { provide: [] },
        'SHOP@@*': { provide: [] },
        Pay: { methods: { 'refund(java.lang.String, int)': { call: [] } } },
      },
      settings: { 'order-dev.yaml': { read: [] } },
      transactions: { 'purchase(java.lang.String)': { begin: [] } },
    },
  ])
  for (const attempt of [
    'send orders%2Epaid',
    `send ${encodeURIComponent('订单/')}x`,
    'send a%2Eb',
    'consumeGroup mail%2Eeu',
    'provide stock',
    'provide shop.Cart',
    'call Pay refund',
    'read order-dev',
    'begin purchase',
  ]) {
    assert.equal(decide(files, `order ${attempt}`), 'refused', attempt)
  }
  assert.equal(decide(files, 'order provide other'), 'allowed')
})

test('a name with the habits of another product is a likely mistake, and a usual one is not', () => {
  const findMistakes = (section: string, key: string, names: readonly string[]) => {
    const rules = { [section]: Object.fromEntries(names.map((one) => [one, { [key]: [] }])) }
    return listNames({ name: 'f', rules, format: 2 }).flatMap((n) => (n.mistake ? n.written : []))
  }
  for (const [section, key, wrong, right] of [
    ['topics', 'send', ['a, b', 'a.>', 'a/#', '%RETRY%g', '^a$', 'a ', '!a'], ['a.b', '%DLQ%g']],
    [
      'contracts',
      'call',
      ['/a.B/C', 'a.B/C', 'a.B#c', 'G@@*', 'a.{B,C}'],
      ['a.B$C', 'G@@a', 'a.*'],
    ],
    ['jobs', 'run', ['saga/pay', 'a b'], ['saga:pay', '对账*']],
    ['state', 'read', ['shop|cart', 'cart/{id}'], ['shop||cart/*', 'a:b']],
    ['resources', 'register', [' db'], ['jdbc:postgresql://a:1,b:2/orders?currentSchema=x']],
  ] as const) {
    assert.deepEqual(findMistakes(section, key, [...wrong, ...right]), wrong)
  }
})

const record = <Value>(keys: string[], value: fc.Arbitrary<Value>) =>
  fc.dictionary(fc.constantFrom(...keys), value)
const entries = ['a', 'b', 'a*', '*', '*@s', 'anonymous']
const list = fc.subarray([...entries, ...[...entries, 'ab', 'a@s'].map((one) => `!${one}`)], {
  maxLength: 3,
})
const contract = fc.record(
  { call: list, methods: record(['m', 'M*', '*', 'n(int)'], fc.record({ call: list })) },
  { requiredKeys: ['methods'] },
)
const ruleFiles = fc.array(
  fc.record({
    mode: fc.constantFrom('enforce', 'enforce', 'monitor'),
    contracts: record(['P', 'Pq', 'P*', '*', 'G@@Q'], contract),
  }),
  { maxLength: 3 },
)

test('the reduced rules refuse whom the full rules refuse, and no other known caller', () => {
  const services = ['a', 'ab', 'b', 'c']
  const targets = ['P', 'Pq', 'Pr', 'Q', 'R'].flatMap((resource) =>
    ['', 'm', 'mm', 'n', 'o'].map((member) => ({ action: 'call', resource, member }) as const),
  )
  const property = fc.property(ruleFiles, (all) => {
    const { files, isStricter } = reduceRules(nameFiles(all), services, 100_000)
    for (const { rules } of files)
      assert.deepEqual([findNewFeature(rules), findProblems(rules)], [undefined, []])
    const [full, reduced] = [new RuleSet(nameFiles(all)), new RuleSet(files)]
    for (const caller of [...services, 'anonymous', 'a-certificate', 'a@s', 'b@s', 'b@t']) {
      for (const target of targets) {
        const [isRefused, isRefusedByOld] = [full, reduced].map(
          (rules) => rules.decide({ ...target, caller }).outcome === 'refused',
        )
        if (isRefused || !isStricter || [...services, 'anonymous'].includes(caller))
          assert.equal(isRefusedByOld, isRefused, JSON.stringify([caller, target]))
      }
    }
  })
  fc.assert(property, { seed: 1, numRuns: 80 })
})

test('a new token reaches the reduced rules, and a snapshot keeps formats and settled names', () => {
  const [state, restored] = [new AccessState(), new AccessState()]
  const apply = (change: Change) => state.apply({ ...change, at: 5, stamp: 5 })
  const rules = { contracts: { Pay: { call: ['*', '!mail'] } }, locks: { a: { acquire: [] } } }
  apply({ kind: 'setFileOfFormat2', name: 'f', rules, ifVersion: 0 })
  const { stamp } = state.policy.rules
  for (const service of ['mail', 'order'])
    apply({ kind: 'addToken', token: { id: service, service, publicKey: '', tokenHash: '' } })
  assert.ok(state.policy.rules.stamp > stamp)
  assert.deepEqual(state.policy.rules.files[0]!.rules.contracts, { Pay: { call: ['order'] } })
  const [{ id }] = listNames(state.files.get('f')!)
  const { policy } = state
  apply(settleNames([id, 'in no file']))
  assert.deepEqual([[...state.settledNames], state.policy === policy], [[id], true])
  restored.restore(JSON.parse(JSON.stringify(state.toSnapshot())))
  assert.deepEqual([restored, state.toSnapshot().format], [state, 2])
  apply({ kind: 'setFile', name: 'f', rules: null, ifVersion: 1 })
  assert.deepEqual([state.settledNames.size, state.toSnapshot().format], [0, 1])
})

test('a file is refused if its reduced form would not fit into a frame', () => {
  const create = (count: number, prefix: string, value: object) =>
    Object.fromEntries(Array.from({ length: count }, (_, i) => [prefix + i, value]))
  const methods = create(30, 'm'.repeat(400), { call: ['!mail'] })
  const rules = { contracts: { ...create(100, 'c', { call: ['order'] }), '*': { methods } } }
  const change = { kind: 'setFileOfFormat2', name: 'f', rules, ifVersion: 0 } as const
  assert.match(new AccessState().findRefusal(change)!, /form for processes of release 0.2.0/)
})
