import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createSidebars } from './navigation.ts'

test('the core and each book have the sidebar of their index, and a book links back', () => {
  const sidebars = createSidebars([
    {
      path: 'index.md',
      text: '# Manual\n\nSee [A](/start/a.md).\n\n## Books\n\n- [Java](/java/index.md): clients\n',
    },
    { path: 'java/index.md', text: '# Java\n\n| Page |\n| - |\n| [`Seata`](/java/seata.md) |\n' },
  ])
  assert.deepEqual(sidebars, {
    '/': [{ text: 'Books', collapsed: false, items: [{ text: 'Java', link: '/java/' }] }],
    '/java/': [
      { text: 'Settee manual', link: '/' },
      { text: 'Java', collapsed: false, items: [{ text: 'Seata', link: '/java/seata' }] },
    ],
  })
})
