import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readPages } from './pages.ts'

test('the checks read every page of the manual, except those of the entry points', () => {
  const checked = new Set(readPages().map(({ path }) => path))
  const all = readPages(['docs/**/*.md']).map(({ path }) => path)
  assert.deepEqual(
    all.filter((path) => !checked.has(path)),
    all.filter((path) => path.startsWith('docs/reference/api/')),
  )
})
