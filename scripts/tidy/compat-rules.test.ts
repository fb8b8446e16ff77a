import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkCompatCode } from './compat-rules.ts'

const folder = 'packages/work/mq/'
const exports = { '.': { '@settee/source': './src/index.ts' } }
const valid = {
  'package.json': JSON.stringify({ exports, sideEffects: ['./*/index.*', './*/compat/members.*'] }),
  'src/index.ts': "import './compat/members.ts'\nexport { old } from './compat/aliases.ts'",
  'src/compat/members.ts': "import '../broker.ts'\nimport './aliases.ts'",
  'src/broker.test.ts': "import './compat/members.ts'",
}

function problemsOf(changes: Record<string, string>): string[] {
  const texts: Record<string, string> = { ...valid, ...changes }
  const files = Object.keys(texts).map((path) => folder + path)
  const problems = checkCompatCode({ files, read: (path) => texts[path.slice(folder.length)] })
  return problems.map((problem) => problem.slice(folder.length))
}

test('entry points, tests and compatibility code may import compatibility code', () => {
  assert.deepEqual(problemsOf({}), [])
})

test('other code may not even import its types', () => {
  for (const specifier of ['./compat/aliases.ts', './deprecated-entries/api.ts']) {
    assert.deepEqual(problemsOf({ 'src/broker.ts': `import type { Old } from '${specifier}'` }), [
      `src/broker.ts imports ${specifier}, which only an entry point may import`,
    ])
  }
})

test('a file of aliases outside the folder is reported', () => {
  assert.deepEqual(problemsOf({ 'src/server/deprecated.ts': '' }), [
    'src/server/deprecated.ts belongs in the folder compat/',
  ])
})

test('a file that adds members has side effects, and so has its entry point', () => {
  assert.deepEqual(
    problemsOf({ 'package.json': JSON.stringify({ exports, sideEffects: false }) }),
    [
      'package.json must list "./*/index.*" in sideEffects',
      'package.json must list "./*/compat/members.*" in sideEffects',
    ],
  )
})
