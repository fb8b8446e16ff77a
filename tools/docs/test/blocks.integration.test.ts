import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkBlocks } from '../src/check-blocks.ts'
import { findCodeBlocks, readPages } from '../src/pages.ts'

test('every code block of the manual passes its check', async () => {
  const pages = readPages()
  const fenceCount = pages.flatMap(({ text }) => text.match(/^ *```/gm) ?? []).length
  assert.ok(fenceCount > 200)
  assert.equal(2 * pages.flatMap(findCodeBlocks).length, fenceCount)
  assert.deepEqual(await checkBlocks(pages), [])
})

test('a wrong block of each language is reported with its line', async () => {
  const wrong = [
    ['ts', 'const count: number = "one"'],
    ['ts', "// wrong.test.ts\nthrow new Error('fails')"],
    ['sh', 'if true; then'],
    ['sh', 'npm run nothing'],
    ['sh', 'npx settee tx lsit'],
    ['sh', 'SETTEE_URL=x settee tx list --nothing'],
    ['sh', 'settee needs'],
    ['json', '{'],
    ['yaml', 'a: ['],
    ['sql', 'SELEKT 1'],
    ['properties', 'no value'],
    ['', 'no language'],
  ]
  const pages = wrong.map(([language, code], i) => ({
    path: `page-${i}.md`,
    text: `# Page\n\n\`\`\`${language}\n${code}\n\`\`\`\n`,
  }))
  const reported = (await checkBlocks(pages)).map(
    (problem) => /^(.*?):[34]:/.exec(problem)?.[1] ?? problem,
  )
  assert.deepEqual(reported.toSorted(), pages.map(({ path }) => path).toSorted())
})
