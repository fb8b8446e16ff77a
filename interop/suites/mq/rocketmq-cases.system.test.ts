import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { javaScenarios } from './java-scenarios.ts'
import { scenarios } from './scenarios.ts'

test("each of RocketMQ's test cases names an existing scenario, or the reason why it has none", () => {
  const page = readFileSync(
    new URL('../../../docs/contributing/rocketmq-tests.md', import.meta.url),
    'utf8',
  )
  const rows = page.slice(page.indexOf('| class')).trim().split('\n').slice(2)
  const named = rows
    .map((row) => row.split('|')[3]!.trim())
    .filter((cell) => !cell.startsWith('**no:** '))
  assert.equal(rows.length, 124)
  assert.deepEqual(
    named.filter((name) => !Object.hasOwn({ ...scenarios, ...javaScenarios }, name)),
    [],
  )
  assert.ok(named.length >= 100 && page.includes(`For ${named.length} of them`))
})
