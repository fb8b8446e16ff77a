import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { createTranslate } from '@settee/console/internal/messages'
import { TimelineKind } from '../src/api.ts'
import { BranchStatus, GlobalStatus } from '../src/protocol/status.ts'
import { translateReason } from './explain.ts'
import { pageMessages } from './page-messages.ts'
import { txMessageCatalog } from '../src/message-catalog.ts'

test('every status and timeline kind has a message in both languages', () => {
  const keys = [
    ...Object.keys(GlobalStatus).map((name) => `status.${name}`),
    ...Object.keys(BranchStatus).map((name) => `branchStatus.${name}`),
    ...TimelineKind.options.map((kind) => `kind.${kind}`),
  ]
  for (const dictionary of [pageMessages.en, pageMessages.zh]) {
    assert.deepEqual(
      keys.filter((key) => !Object.hasOwn(dictionary, key)),
      [],
    )
  }
  const translated: Readonly<Record<string, string>> = pageMessages.zh
  assert.deepEqual(
    TimelineKind.options.filter((kind) => translated[`timeline.${kind}`] === undefined),
    [],
  )
})

test('every message of the catalog is still produced by some source file', () => {
  const packages = fileURLToPath(new URL('../../..', import.meta.url))
  const sources = globSync(
    ['*/{tx,at,xa,drivers}/src/**/*.ts', 'base/kit/src/text/statement-values.ts'],
    { cwd: packages },
  )
    .filter((file) => !/(message-catalog|\.test)\.ts$/.test(file))
    .map((file) => readFileSync(`${packages}/${file}`, 'utf8'))
    .join('')
    // Joins the lines of a long string.
    .replaceAll(/['`]\s*\+\s*['`]/g, '')
  const derivedFromStatuses = ['tx.rollbackFailed', 'tx.commitFailed']
  const unused = Object.entries(txMessageCatalog.definitions).filter(([code, { text }]) => {
    if (derivedFromStatuses.includes(code) || sources.includes(`'${code}'`)) return false
    return !text.split(/\{\w+\}/).every((literal) => sources.includes(literal))
  })
  assert.deepEqual(
    unused.map(([code]) => code),
    [],
  )
})

const inChinese: readonly (readonly [reason: string, translated: string])[] = [
  ['', ''],
  ['not enough money', 'account 报告：“not enough money”'],
  ['PhaseTwo_RollbackFailed_Unretryable', '回滚失败'],
  [
    'no connection to the database: connect ECONNREFUSED; the branch is tried again',
    '无法连接数据库，将再次尝试。数据库报告：“connect ECONNREFUSED”',
  ],
  [
    'mysql://db cannot end branch 7; a person must settle it: the UPDATE of items cannot be undone: ' +
      'its rows were changed since; choose in the console which state its rows shall have, or ' +
      'correct them by hand and delete the row in undo_log',
    'mysql://db 无法结束分支 7，需运维人员处理：无法撤销对 items 的 UPDATE：相关的行后来已被修改。' +
      '请消除原因后重试，或选择这些行应保留的值',
  ],
  [
    'TransactionException[Could not repair branch xid = x:7 (a later branch must be rolled back before)]',
    '须先回滚更晚的分支。Seata 报告：“Could not repair branch xid = x:7”',
  ],
]
for (const [reason, translated] of inChinese) {
  test(`"${reason.slice(0, 40)}" is translated into Chinese, and unknown text is quoted`, () => {
    assert.equal(
      translateReason(reason, createTranslate(pageMessages, 'zh'), 'account'),
      translated,
    )
    // English shows the current wording of a message that an earlier release has stored.
    const inEnglish = translateReason(reason, createTranslate(pageMessages, 'en'), 'account')
    if (reason.startsWith('mysql://'))
      assert.match(inEnglish, /without an operator: the UPDATE of items/)
    else if (!reason.startsWith('Phase')) {
      assert.equal(inEnglish, reason.replace('rolled back before', 'rolled back first'))
    }
  })
}
