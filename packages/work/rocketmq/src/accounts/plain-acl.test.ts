import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createAddressMatcher, parseAddressPattern } from './addresses.ts'
import { readPlainAcl } from './plain-acl.ts'
import { describeRights } from './rights.ts'

const head = 'accounts:\n- accessKey: order-app\n'
const keys = `${head}  secretKey: hush-hush\n`

function read(t: TestContext, ...texts: string[]) {
  const dir = createTemporaryFolder(t)
  for (const [index, text] of texts.entries()) writeFileSync(join(dir, `${index}.yml`), text)
  return readPlainAcl(texts.map((_, index) => join(dir, `${index}.yml`)))
}

test('entries mean what they mean in RocketMQ, and surprising ones get a warning', (t) => {
  for (const [lines, rights, warningCount] of [
    ['  topicPerms:\n  whiteRemoteAddress:', 'topics: all DENY; groups: all DENY', 0],
    ['  admin: yes\ndataVersion:\n- counter: 3', 'operator; all topics and groups', 0],
    ['  admin: true\n  defaultTopicPerm: DENY', 'operator; all topics and groups', 1],
    [
      '  admin: true\n  groupPerms: [g=SUB]',
      'operator; topics: all DENY; groups: g=SUB, others DENY',
      1,
    ],
    ['  defaultTopicPerm: ANY\n  defaultGroupPerm: sub', 'topics: all DENY; groups: all DENY', 2],
    ['  topicPerms: [a=PUB, a = SUB|PUB]', 'topics: a=PUB|SUB, others DENY; groups: all DENY', 1],
    ['  topicPerms: [a*=PUB]', 'topics: a*=PUB, others DENY; groups: all DENY', 1],
    ['  topicPerms: ["%RETRY%g=SUB"]', 'topics: all DENY; groups: g=SUB, others DENY', 0],
    [
      '- {accessKey: order-app, secretKey: another, admin: true}',
      'topics: all DENY; groups: all DENY',
      1,
    ],
  ] as const) {
    const { accounts, warnings } = read(t, keys + lines)
    assert.deepEqual(
      [accounts.map(describeRights), warnings.length],
      [[rights], warningCount],
      lines,
    )
  }
})

test('a secret key keeps its spelling', (t) => {
  for (const secret of ['12345678', '0012345', '12345678901234567890123', '1234e567', '1234.500']) {
    const { accounts, warnings } = read(t, `${head}  secretKey: ${secret}`)
    assert.equal(accounts[0]!.secretKey, secret)
    assert.ok(!warnings.join().includes(secret))
  }
})

test('files may have class tags and repeat an account, but must agree', (t) => {
  const tagged = keys.replace('- ', '- !!org.apache.rocketmq.common.PlainAccessConfig\n  ')
  assert.equal(read(t, keys, tagged).accounts.length, 1)
  assert.throws(() => read(t, keys, `${keys}  admin: true`), { code: 'SETTEE_MQ_BAD_OPTION' })
})

test('a mistake is refused with its line, and without the secret', (t) => {
  for (const text of [
    head,
    `${head}    secretKey:hush-hush`,
    `${head}  secretKey: !hush-hush`,
    `${head}  secretKey: "hush-hush`,
    `${keys}  topicPerm: [a=DENY]`,
    `${keys}  topicPerms: [hush-hush]`,
    `${keys}  admin: hush-hush`,
    `${keys}  whiteRemoteAddress: hush-hush`,
    'accounts: [{accessKey: order-app, secretKey:hush-hush}]',
    'accounts:\n- accessKey:order-app\n  secretKey:hush-hush',
  ]) {
    const fits = ({ message }: Error) => /0\.yml:\d/.test(message) && !message.includes('hush')
    assert.throws(() => read(t, text), fits, text)
  }
})

test('address patterns', () => {
  for (const [pattern, inside, outside] of [
    ['10.1.0.7', '::ffff:10.1.0.7', '10.1.0.70'],
    ['10.1.0.7,10.1.0.9', '10.1.0.9', '10.1.0.8'],
    ['10.1.0.{7,9}', '10.1.0.9', '10.1.0.8'],
    ['10.1.9-15.*', '10.1.15.255', '10.1.16.0'],
    ['10.1.*.7', '10.1.3.8', '10.2.0.7'],
    ['fd00::{1,a}', 'fd00:0::A', 'fd00::2'],
    ['fd00::5:1-20:*', 'fd00::5:1f:9', 'fd00::5:21:0'],
    ['fd00:1:*', 'fd00:1:2::3', 'fd00:2::'],
    ['*', '::1', ''],
  ] as const)
    assert.deepEqual([inside, outside].map(createAddressMatcher([pattern])), [true, false], pattern)
  for (const pattern of [
    '10.1.0.0/16',
    '10.*',
    '*.1.1.1',
    '10.1.5-2.*',
    '10.1.0.1-256',
    'a-b',
    ',',
  ])
    assert.equal(parseAddressPattern(pattern), undefined, pattern)
})
