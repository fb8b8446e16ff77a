import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { Comparison } from './comparison.ts'
import { rules } from './rules.ts'
import { generatePlan } from './steps.ts'

const page = readFileSync(
  new URL('../../../docs/java/rocketmq-differences.md', import.meta.url),
  'utf8',
)

function listEntries(text: string) {
  return Array.from(
    text.matchAll(/^- \*\*(.+?)\.\*\*.*(\n {2}- Reason: \S.*)?/gm),
    ([, title, reason]) => ({ title, reason }),
  )
}

test('every difference in the manual has a reason', () => {
  const entries = listEntries(page)
  assert.equal(entries.length, page.match(/^- \*\*/gm)!.length)
  assert.deepEqual(
    entries.filter(({ reason }) => reason === undefined),
    [],
  )
})

test('every accepted difference has an entry for remoting clients in the manual', () => {
  const titles = listEntries(page.split('\n## gRPC clients')[0]!).map(({ title }) => title)
  assert.deepEqual(
    rules.filter(({ entry }) => !titles.includes(entry)),
    [],
  )
})

test('a rule accepts a difference only in its circumstances and its direction', () => {
  const countProblems = (rocketMq: boolean, isAfterRestart: boolean): number => {
    const comparison = new Comparison()
    comparison.check('lock of a held queue', { rocketMq, settee: !rocketMq }, { isAfterRestart })
    return comparison.problems.size
  }
  assert.deepEqual(
    [countProblems(true, true), countProblems(true, false), countProblems(false, true)],
    [0, 1, 1],
  )
})

test('a seed always gives the same plan', () => {
  assert.deepEqual(generatePlan(7), generatePlan(7))
  assert.notDeepEqual(generatePlan(7), generatePlan(8))
})
