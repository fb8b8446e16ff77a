import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findCodeBlocks, readPages } from './pages.ts'

const templates = 'packages/product/settee/templates/**/*.ts'
const definition = /\bdefine(?:Workflow|Saga)(?:<.*>)?\(\s*'/g
const resource = /^kind: Saga$/m
const lastingPolicy = /stepDefaults(?::| =) \{[^}]*(?:retryForMs|whenExhausted: 'wait')/

function outlastsOutages(code: string): boolean {
  if (resource.test(code)) return code.includes('retryFor')
  if (!lastingPolicy.test(code)) return false
  if (/createApp\(\{[^)]*stepDefaults/.test(code)) return true
  const [, ...definitions] = code.split(definition)
  return definitions.every((one) => one.includes('stepDefaults'))
}

test('every example of a workflow or saga sets a retry policy that outlasts an outage', () => {
  const docComments = readPages([
    'packages/{work/{durable,saga,workflow},product/{nestjs,settee}}/src/**/*.ts',
  ]).map(({ path, text }) => ({ path, text: text.replaceAll(/^ *\* ?/gm, '') }))
  const blocks = [...readPages(), ...docComments]
    .flatMap(findCodeBlocks)
    .map(({ page, line, code }) => ({ path: `${page}:${line}`, text: code }))
  const files = readPages([templates, 'examples/*/src/**/*.ts', 'packages/work/*/web/*.tsx'])
  const examples = [...blocks, ...files].filter(
    ({ text }) => text.match(definition) || resource.test(text),
  )
  assert.ok(examples.length > 20)
  assert.deepEqual(
    examples.filter(({ text }) => !outlastsOutages(text)).map(({ path }) => path),
    [],
  )
})

test('the tests of every template fail on nondeterminism', () => {
  const starts = readPages([templates]).flatMap(({ path, text }) =>
    (text.match(/(?:testApp|SetteeTestingModule\.forRoot)\(.*/g) ?? []).map(
      (call) => `${path}: ${call}`,
    ),
  )
  assert.ok(starts.length >= 4)
  assert.deepEqual(
    starts.filter((start) => !start.includes("nondeterminism: 'fail'")),
    [],
  )
})
