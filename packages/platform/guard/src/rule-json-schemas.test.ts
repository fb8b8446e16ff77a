import assert from 'node:assert/strict'
import { test } from 'node:test'
import { jsonSchemaOf } from '@settee/boot/internal'
import { ruleJsonSchemas } from './rule-json-schemas.ts'
import { ruleKinds, writtenRuleSchemas } from './rules.ts'

test('the JSON Schemas of the rules are those that the converter derives', () => {
  for (const kind of ruleKinds) {
    // The converter numbers its definitions across all calls in a process.
    const derived = JSON.stringify(jsonSchemaOf(writtenRuleSchemas[kind]))
      .replace(/(?<=#\/\$defs\/)\d+/, '0')
      .replace(/(?<="\$defs":\{")\d+/, '0')
    assert.deepEqual(ruleJsonSchemas[kind], JSON.parse(derived), kind)
  }
})
