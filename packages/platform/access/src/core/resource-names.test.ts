import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shortNameOf } from './resource-names.ts'
import { RuleSet } from './rule-set.ts'

test('a resource has the name of its database', () => {
  const names = {
    'jdbc:postgresql://db:5432/orders': 'orders',
    'jdbc:postgresql://a:1,b:2/orders?currentSchema=x/y': 'orders',
    'jdbc:mysql:loadbalance://[::1]:3306/orders': 'orders',
    'jdbc:sqlite:/var/lib/shop/orders.db': 'orders.db',
    'dbproxy-at:shop/s1': 'dbproxy:shop/s1',
    'jdbc:oracle:thin:@db:1521:orcl': 'jdbc:oracle:thin:@db:1521:orcl',
    'mq:order': 'mq:order',
  }
  for (const [id, name] of Object.entries(names)) assert.equal(shortNameOf(id), name)
})

test('a rule for the URL of a database comes before one for its name, and that before *', () => {
  const resources = {
    '*': { register: [] },
    orders: { register: ['order'] },
    'jdbc:postgresql://archive:*': { register: ['audit'] },
  }
  const rules = new RuleSet([{ name: 'shop', rules: { resources } }])
  const listAllowed = (resource: string): string[] =>
    ['order', 'audit'].filter(
      (caller) =>
        rules.decide({ caller, action: 'register', resource, member: '' }).outcome === 'allowed',
    )
  assert.deepEqual(listAllowed('jdbc:postgresql://db:5432/orders'), ['order'])
  assert.deepEqual(listAllowed('orders'), ['order'])
  assert.deepEqual(listAllowed('jdbc:postgresql://archive:5432/orders'), ['audit'])
  assert.deepEqual(listAllowed('jdbc:postgresql://db:5432/stock'), [])
})
