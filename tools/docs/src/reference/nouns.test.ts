import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readSectionName, subjects } from './nouns.ts'

test('a noun has the English name of its section in the console', () => {
  assert.equal(readSectionName('tx'), 'Transactions')
  assert.equal(readSectionName('job'), 'Jobs')
  const withoutSection = Object.keys(subjects).filter((noun) => readSectionName(noun) === undefined)
  assert.deepEqual(
    withoutSection.filter((noun) => noun !== 'state'),
    ['contract', 'jraft', 'rpc'],
  )
})
