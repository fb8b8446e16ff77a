import assert from 'node:assert/strict'
import { it } from 'node:test'
import { renderPage } from './render.ts'

it('a list advises a higher limit only if the limit has ended the page', () => {
  const page = { count: 18, items: ['a'], next: 'open.1' }
  const short = renderPage('workflow', 'a', page, { limit: 50 })
  assert.match(short, /stopped at its time limit.*--before open\.1/s)
  assert.doesNotMatch(short, /--limit/)
  assert.match(renderPage('workflow', 'a', page, { limit: 1 }), /17 more.*raise --limit/)
})
