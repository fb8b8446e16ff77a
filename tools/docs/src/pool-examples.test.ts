import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findCodeBlocks, readPages } from './pages.ts'

test("every example that creates a pool of pg listens for the pool's errors", () => {
  const blocks = [...readPages(), ...readPages(['docs/reference/api/*.md'])]
    .flatMap(findCodeBlocks)
    .filter(({ code }) => /new (pg\.)?Pool\(/.test(code))
  assert.ok(blocks.length > 10)
  const withoutListener = blocks.filter(({ code }) => !code.includes(".on('error',"))
  assert.deepEqual(
    withoutListener.map(({ page, line }) => `${page}:${line}`),
    [],
  )
})
