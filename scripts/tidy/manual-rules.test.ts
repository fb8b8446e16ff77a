import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkPagePaths } from './document-rules.ts'
import {
  checkBoxes,
  checkCommitHashes,
  checkCoreSize,
  checkManual,
  checkOldReleases,
  checkTableCells,
  checkTitles,
} from './manual-rules.ts'
import type { Problem, Rule } from './repository.ts'

function problemsOf(rule: Rule, texts: Readonly<Record<string, string>>): readonly Problem[] {
  return rule({ files: Object.keys(texts).toSorted(), read: (path) => texts[path] })
}

test('each page is in the index of the core or of its book, and a start page has a translation', () => {
  const problems = problemsOf(checkManual, {
    'docs/README.md': '[A](start/a.md) [B](start/b.md) [Java](java/README.md) [E](java/e.md)',
    'docs/guides/c.md': '',
    'docs/java/README.md': '[D](d.md)',
    'docs/java/d.md': '',
    'docs/java/e.md': '',
    'docs/reference/README.md': '[Commands](cli.md)',
    'docs/reference/cli.md': '[tx](cli/tx.md)',
    'docs/reference/cli/mq.md': '',
    'docs/reference/cli/tx.md': '',
    'docs/start/a.md': '',
    'docs/start/b.md': '',
    'docs/zh/start/a.md': '',
  })
  assert.deepEqual(problems, [
    'docs/README.md does not link to guides/c.md',
    'docs/java/README.md does not link to e.md',
    'docs/README.md does not link to reference/README.md',
    'docs/reference/cli.md does not link to cli/mq.md',
    'docs/zh/start/b.md is missing',
  ])
})

test('the core has at most 40 pages and 60,000 words, and books and translations do not count', () => {
  const guides = Array.from({ length: 40 }, (_, i) => [`docs/guides/${i}.md`, 'a\n'.repeat(1500)])
  const full = {
    ...(Object.fromEntries(guides) as Record<string, string>),
    'docs/java/a.md': 'word',
    'docs/reference/settings.md': 'word',
    'docs/zh/start/a.md': 'word',
  }
  assert.deepEqual(problemsOf(checkCoreSize, full), [])
  assert.deepEqual(problemsOf(checkCoreSize, { ...full, 'docs/reference/limits.md': 'word' }), [
    'the core of the manual has 41 pages; at most 40 are allowed',
    'the core of the manual has 60001 words; at most 60000 are allowed',
  ])
})

test('a page has at most two warning boxes, also inside lists, and no other box', () => {
  const warning = '> [!WARNING]\n> Text.\n\n'
  const problems = problemsOf(checkBoxes, {
    'docs/a.md': `${warning}${warning}\`\`\`text\n${warning}\`\`\`\n`,
    'docs/b.md': `${warning}${warning}- Item\n\n  ${warning}`,
    'docs/zh/c.md': '> [!NOTE]\n> Text.\n',
  })
  assert.deepEqual(problems, [
    'docs/b.md has 3 warning boxes; at most 2 are allowed',
    'docs/zh/c.md has a box of the kind NOTE: make it a sentence',
  ])
})

test('a table cell has at most 200 visible characters, unless the page is generated', () => {
  const table = (cell: string): string => `| A | B |\n| - | ${'-'.repeat(300)} |\n| a | ${cell} |\n`
  const problems = problemsOf(checkTableCells, {
    'docs/a.md': table(`[\`${'x'.repeat(200)}\`](other.md)`),
    'docs/b.md': table(`${'x'.repeat(100)}\\|${'x'.repeat(100)}`),
    'docs/c.md': `<!-- Generated from the code. -->\n\n${table('x'.repeat(201))}`,
  })
  assert.equal(problems.length, 1)
  assert.match(problems[0]!, /^docs\/b\.md has a table cell of 201 characters/)
})

test('only the pages for contributors name commits', () => {
  const problems = problemsOf(checkCommitHashes, {
    'docs/a.md': 'Releases `6ed8e4b` and 0157875.',
    'docs/b.md': 'An ed25519 key, 1048576 bytes, 0.0157875 s, defaced.\n```text\n6ed8e4b\n```\n',
    'docs/contributing/c.md': 'Release 6ed8e4b.',
  })
  assert.deepEqual(problems, [
    'docs/a.md names the commit 6ed8e4b: name the release by its version',
    'docs/a.md names the commit 0157875: name the release by its version',
  ])
})

test('two pages of one language do not have the same title', () => {
  const problems = problemsOf(checkTitles, {
    'docs/guides/a.md': '# Raft\n',
    'docs/guides/b.md': '# Jobs\n\n## Raft\n',
    'docs/raft/c.md': '# `raft`\n',
    'docs/zh/guides/a.md': '# Raft\n',
  })
  assert.deepEqual(problems, ['docs/guides/a.md and docs/raft/c.md have the same title "Raft"'])
})

test("the contributors' books and a moved page are in no index for users", () => {
  const problems = problemsOf(checkManual, {
    'CONTRIBUTING.md': '[Internals](docs/internals/README.md)',
    'docs/contributing/README.md': '',
    'docs/internals/README.md': '',
    'docs/reference/a.md': 'This page has moved to [B](b.md).',
  })
  assert.deepEqual(problems, ['CONTRIBUTING.md does not link to docs/contributing/README.md'])
})

test('only the pages on history and those for contributors name an old release', () => {
  const problems = problemsOf(checkOldReleases, {
    'CHANGELOG.md': '## 0.4.0 (not yet released)\n## 0.3.0\n',
    'docs/guides/a.md': 'It came in 0.3.0.',
    'docs/guides/b.md': 'settee-0.4.0.tgz, 10.0.3.0 and other@0.3.0',
    'docs/internals/c.md': '0.3.0',
    'docs/reference/upgrades.md': '0.3.0',
  })
  assert.deepEqual(problems, ['docs/guides/a.md names the old release 0.3.0'])
})

test('a page that a message names exists, also if the message is of a published release', () => {
  const problems = problemsOf(checkPagePaths, {
    'deploy/alerts.yaml': 'See docs/a.md#disk, or docs/a.md#queue.',
    'docs/a.md': '## Disk',
    'packages/x/src/errors.ts': "'see docs/b.md.'",
  })
  assert.deepEqual(problems.slice(0, 2), [
    'deploy/alerts.yaml names docs/a.md#queue: docs/a.md has no heading #queue',
    'packages/x/src/errors.ts names docs/b.md: docs/b.md does not exist',
  ])
  assert.match(problems.join(), /a published release names docs\/reference\/tls.md/)
})
