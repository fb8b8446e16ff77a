import assert from 'node:assert/strict'
import { test } from 'node:test'
import { supportedEntries } from '../pack/supported-entries.ts'
import { checkDocComments, checkEntryImports, checkEntryPoints } from './api-rules.ts'
import type { Rule } from './repository.ts'

const rpc = 'packages/calls/rpc'

function manifest(name: string, entries: Record<string, string>): string {
  const exports = Object.entries(entries).map(([key, file]) => [key, { '@settee/source': file }])
  return JSON.stringify({ name, exports: Object.fromEntries(exports) })
}

function rpcManifest(more: Record<string, string> = {}): string {
  return manifest('@settee/rpc', {
    '.': './src/index.ts',
    './internal': './src/frames.ts',
    ...more,
  })
}

/** A repository that passes, in which every supported entry point exports what `rpc` does. */
const valid: Record<string, string> = {
  'packages/product/settee/package.json': manifest(
    'settee',
    Object.fromEntries(
      Object.keys(supportedEntries).map((name) => [
        name.replace('settee', '.'),
        name === 'settee/rpc' ? './src/entries/rpc.ts' : './src/empty.ts',
      ]),
    ),
  ),
  'packages/product/settee/src/entries/rpc.ts': "export * from '@settee/rpc'",
  [`${rpc}/package.json`]: rpcManifest(),
  [`${rpc}/src/index.ts`]: "export { serve } from './serve.ts'",
  [`${rpc}/src/serve.ts`]:
    "/** The file. */\nimport 'node:net'\n\n/** Serves. */\nexport function serve() {}\n",
  [`${rpc}/src/frames.ts`]: 'export const encode = 1\nexport const decode = 2\n',
}

function problemsOf(rule: Rule, changes: Record<string, string> = {}): string {
  const texts = { ...valid, ...changes }
  return rule({ files: Object.keys(texts).toSorted(), read: (path) => texts[path] }).join('\n')
}

test('supported and internal entry points pass', () => {
  for (const rule of [checkEntryPoints, checkDocComments, checkEntryImports])
    assert.equal(problemsOf(rule), '')
})

for (const [title, rule, path, text, problem] of [
  [
    'a new entry point that is not on the list',
    checkEntryPoints,
    `${rpc}/package.json`,
    rpcManifest({ './extra': './src/frames.ts' }),
    /^@settee\/rpc\/extra is not in /,
  ],
  [
    'a supported export whose only doc comment belongs to something else',
    checkDocComments,
    `${rpc}/src/serve.ts`,
    '/** A limit. */\nconst limit = 1\n// Serves.\nexport function serve() {}\n',
    /serve of settee\/rpc has no doc comment$/,
  ],
  [
    'a package that imports the public entry point of another',
    checkEntryImports,
    `${rpc}/src/a.ts`,
    "import { assert } from '@settee/kit'",
    /use @settee\/kit\/internal$/,
  ],
  [
    'a package that imports the inside of at',
    checkEntryImports,
    'packages/data/dbproxy/src/a.ts',
    "import '@settee/at/internal/mysql'\nimport '@settee/at/internal/proxy/mysql'",
    /^[^\n]*imports @settee\/at\/internal\/mysql: [^\n]*$/,
  ],
  [
    'a page of the manual that imports an unsupported entry point',
    checkEntryImports,
    'docs/guides/a.md',
    "import { serve } from 'settee/rpc'\nimport { encode } from 'settee/rpc/frames'",
    /^docs\/guides\/a\.md imports settee\/rpc\/frames, which is not supported$/,
  ],
] as const) {
  test(`${title} is reported`, () => {
    assert.match(problemsOf(rule, { [path]: text }), problem)
  })
}
