import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadPostgresGrammar, nodeOf, withItemsOf } from './grammar.ts'

test('a statement is sorted by its kind, and the items of its WITH come in order', async () => {
  const grammar = await loadPostgresGrammar()
  const [first, second] = grammar.parse(
    'WITH a AS (SELECT 1), b AS (SELECT 2) SELECT 3; DELETE FROM t',
  ).stmts!
  const select = nodeOf(first!.stmt!)
  assert.ok(select.kind === 'SelectStmt')
  assert.deepEqual(
    withItemsOf(select.node.withClause).map(({ ctename }) => ctename),
    ['a', 'b'],
  )
  const deletion = nodeOf(second!.stmt!)
  assert.ok(deletion.kind === 'DeleteStmt')
  assert.deepEqual(withItemsOf(deletion.node.withClause), [])
})

test('control characters in strings, names and comments are scanned as they are', async () => {
  const grammar = await loadPostgresGrammar()
  for (let code = 1; code < 32; code++) {
    const char = String.fromCharCode(code)
    const words = ['SELECT', `'é${char}'`, `"${char}"`, ',', `$$${char}$$`]
    const { tokens } = grammar.scan(`/* ${char} */${words.join('\f')}`)
    assert.deepEqual(
      tokens.map(({ text }) => text),
      words,
    )
  }
})

test('a text that exhausts the parser is refused, and the next one is parsed', async () => {
  const grammar = await loadPostgresGrammar()
  assert.throws(() => grammar.parse(`SELECT 1${'+1'.repeat(100_000)}`), {
    code: 'SETTEE_SQL_TOO_DEEP',
  })
  assert.equal(grammar.parse('COMMIT').stmts!.length, 1)
})
