import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { it } from 'node:test'
import { child, defineOrder } from '../../test/support/stored-workflows.ts'
import { defineWorkflow } from '../client/define.ts'
import type { InternalWorkflow } from '../client/workflow-types.ts'
import { entryKinds, readEntry } from '../core/entries.ts'
import { decodeResult, decodeSummary } from '../core/summary.ts'
import { checkHistory, type StoredHistory } from './index.ts'

type Stored = StoredHistory & { name: string; status: string; summary: string; result: string }

const file = new URL('../../test/fixtures/histories-1.json', import.meta.url)
const histories = JSON.parse(readFileSync(file, 'utf8')) as Stored[]
const mustNotRun = (): never => assert.fail('a replay ran a step')
const order = defineOrder(mustNotRun, mustNotRun) as InternalWorkflow<Date>
const storedChild = child as InternalWorkflow<bigint | undefined, never>

it('harm 15: stored histories with every kind of entry replay, from each point', async () => {
  const kinds = histories.flatMap(({ entries }) => entries.map((text) => readEntry(text).is))
  assert.deepEqual(new Set(kinds), new Set(Object.keys(entryKinds)))
  for (const history of histories) {
    const { name, status, summary, result } = history
    assert.deepEqual([decodeSummary(summary).status, decodeResult(result).status], [status, status])
    for (let count = 0; count <= history.entries.length; count++) {
      const prefix = { ...history, entries: history.entries.slice(0, count) }
      const problem = await checkHistory(name === 'order' ? order : storedChild, prefix)
      assert.equal(problem, undefined, `${count} entries of ${name}`)
    }
  }
})

it('a check of a history names code that does not fit, and a newer format', async () => {
  const history = { ...histories[0]!, entries: histories[0]!.entries.slice(0, 20) }
  const changed = defineWorkflow('order', (flow) => flow.sleep(1)) as InternalWorkflow<void>
  assert.equal((await checkHistory(changed, history))?.kind, 'mismatch')
  const entries = history.entries.with(0, history.entries[0]!.replace('"format":1', '"format":2'))
  assert.equal((await checkHistory(order, { ...history, entries }))?.kind, 'format')
})
