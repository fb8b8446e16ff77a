import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { checkLinks, checkMachinePaths, checkTranslations } from './document-rules.ts'
import { checkGroups } from './group-rules.ts'
import {
  checkDependencies,
  checkExports,
  checkReadmes,
  checkRelativeImports,
} from './package-rules.ts'
import type { Repository, Rule } from './repository.ts'
import {
  checkErrorCodes,
  checkFileNames,
  checkIdentifiers,
  checkMetricTables,
  checkPrivateMembers,
  checkPureCores,
} from './source-rules.ts'
import { parseSource } from './source-text.ts'
import { checkLicenses, checkRegistry, isAllowedLicense } from './supply-rules.ts'
import { checkTestFixtures, checkTestImports } from './test-rules.ts'
import { checkErrorTexts, checkFileReaders, checkTerminalWriters } from './text-rules.ts'

function fakeRepository(texts: Readonly<Record<string, string>>): Repository {
  const root = { name: 'root', version: '1.0.0', devDependencies: { 'fast-check': '4' } }
  const all: Record<string, string> = { 'package.json': JSON.stringify(root), ...texts }
  return { files: Object.keys(all).toSorted(), read: (path) => all[path] }
}

function parseText(source: string) {
  return parseSource(fakeRepository({ 'a.ts': source }), 'a.ts')
}

function manifest(name: string, more: object = {}): string {
  return JSON.stringify({ name, version: '1.0.0', ...more })
}

function readmes(...groups: string[]): Record<string, string> {
  return Object.fromEntries(groups.map((group) => [`packages/${group}/README.md`, '']))
}

const kit = { 'packages/base/kit/package.json': manifest('@settee/kit') }

interface Case {
  readonly title: string
  readonly rule: Rule
  readonly texts: Readonly<Record<string, string>>
  /** The pattern of each expected problem, in order; empty if the rule must pass. */
  readonly problems: readonly RegExp[]
}

const cases: readonly Case[] = [
  {
    title: 'an import of a later group or a dependency on it is reported, even for a type',
    rule: checkGroups,
    texts: {
      ...kit,
      ...readmes('base', 'codecs', 'transactions'),
      'packages/base/kit/src/a.ts': "import type { Frame } from '@settee/bolt'",
      'packages/codecs/bolt/package.json': manifest('@settee/bolt', {
        dependencies: { '@settee/tx': '1.0.0' },
      }),
      'packages/codecs/bolt/src/a.ts': "import { assert } from '@settee/kit'",
      'packages/transactions/tx/package.json': manifest('@settee/tx'),
    },
    problems: [/kit\/src\/a\.ts imports @settee\/bolt/, /codecs\/bolt depends on @settee\/tx/],
  },
  {
    title: 'a test may import any group, and a page only the console',
    rule: checkGroups,
    texts: {
      ...kit,
      ...readmes('base', 'product'),
      'packages/base/kit/src/a.test.ts': "import '@settee/server'",
      'packages/base/kit/web/a.tsx': "import '@settee/console/web'\nimport '@settee/server'",
      'packages/product/console/package.json': manifest('@settee/console'),
      'packages/product/server/package.json': manifest('@settee/server'),
    },
    problems: [/web\/a\.tsx imports @settee\/server/],
  },
  {
    title: 'a folder that is no group, and a group without a README, are reported',
    rule: checkGroups,
    texts: { ...kit, 'packages/extras/a/package.json': manifest('@settee/a') },
    problems: [/base\/README\.md is missing/, /packages\/extras is not a group/],
  },
  {
    title: 'packages of one group must not depend on each other in a cycle',
    rule: checkGroups,
    texts: {
      ...readmes('work'),
      'packages/work/a/package.json': manifest('a', { dependencies: { b: '1.0.0' } }),
      'packages/work/b/package.json': manifest('b', { dependencies: { a: '1.0.0' } }),
    },
    problems: [/a -> b -> a is a cycle/],
  },
  {
    title: 'imports need a dependency and dependencies an import',
    rule: checkDependencies,
    texts: {
      'packages/transactions/tx/package.json': manifest('@settee/tx', {
        dependencies: { pg: '8', left: '1' },
      }),
      'packages/transactions/tx/src/a.ts':
        "import { Pool } from 'pg'\nimport parse from 'libpg-query'\n",
    },
    problems: [/src\/a\.ts imports libpg-query: add it/, /does not use left/],
  },
  {
    title: 'tests and types may come from devDependencies, shipped code may not',
    rule: checkDependencies,
    texts: {
      'packages/transactions/tx/package.json': manifest('@settee/tx', {
        devDependencies: { '@types/pg': '8', sax: '1' },
      }),
      'packages/transactions/tx/src/a.ts':
        "import type { Pool } from 'pg'\nimport sax from 'sax'\n",
      'packages/transactions/tx/src/a.test.ts':
        "import fc from 'fast-check'\nimport sax from 'sax'\n",
    },
    problems: [/src\/a\.ts imports sax/],
  },
  {
    title: 'a unit test must not need a package that npm ci omits',
    rule: checkTestImports,
    texts: {
      'package-lock.json': '{ "packages": { "node_modules/knip": { "peer": true } } }',
      'packages/transactions/tx/src/a.test.ts': "import { start } from '../test/support.ts'\n",
      'packages/transactions/tx/src/b.integration.test.ts': "import 'knip'\n",
      'packages/transactions/tx/test/support.ts': "import 'knip'\nimport 'pg'\n",
    },
    problems: [/a\.test\.ts needs knip through packages\/transactions\/tx\/test\/support\.ts/],
  },
  {
    title: 'a test starts a control plane and polls with the shared fixtures',
    rule: checkTestFixtures,
    texts: {
      'tx/a.test.ts': 'await createControlPlane().start()',
      'tx/b.test.ts': "await createApp({ name: 'settee' })\n  .use(tx)\n  .start({ argv })",
      'tx/c.test.ts': 'async function until(check) {}',
      'tx/d.test.ts': 'await startControlPlane(t, createControlPlane())\nawait shop.start()',
      'tx/e.test.ts': 'const until = untilWith({ intervalMs: 0 })',
      'tx/test/node-process.ts': 'await createControlPlane().start()',
    },
    problems: [/a\.test\.ts calls start/, /b\.test\.ts calls start/, /c\.test\.ts defines/],
  },
  {
    title: 'our own packages move in lockstep',
    rule: checkDependencies,
    texts: {
      ...kit,
      'packages/transactions/tx/package.json': manifest('@settee/tx', {
        dependencies: { '@settee/kit': '0.9.0' },
      }),
      'packages/transactions/tx/src/a.ts': "import { assert } from '@settee/kit'",
    },
    problems: [/wants @settee\/kit 0\.9\.0/],
  },
  {
    title: 'a relative import must not leave its package',
    rule: checkRelativeImports,
    texts: {
      ...kit,
      'packages/base/kit/src/a.ts':
        "import { b } from './b.ts'\nexport * from '../../tx/src/a.ts'\n",
    },
    problems: [/\.\.\/\.\.\/tx\/src\/a\.ts, which leaves packages\/base\/kit/],
  },
  {
    title: 'an entry point needs its source and the names it is built to',
    rule: checkExports,
    texts: {
      'packages/base/kit/package.json': manifest('@settee/kit', {
        exports: {
          '.': {
            '@settee/source': './src/index.ts',
            types: './dist/index.d.ts',
            default: './dist/main.js',
          },
        },
        bin: { kit: './src/bin.ts' },
      }),
    },
    problems: [/which does not exist/, /default must be \.\/dist\/index\.js/, /command kit/],
  },
  {
    title: 'a package without README is named',
    rule: checkReadmes,
    texts: kit,
    problems: [/packages\/base\/kit\/README\.md is missing/],
  },
  {
    title: 'file names are kebab-case and mean something',
    rule: checkFileNames,
    texts: {
      'docs/zh/glossary.md': '',
      'README.zh-CN.md': '',
      'packages/transactions/tx/src/undoLog.ts': '',
      'packages/transactions/tx/src/sql-utils.ts': '',
    },
    problems: [/sql-utils\.ts: "util"/, /undoLog\.ts must be kebab-case/],
  },
  {
    title: 'identifiers mean something; comments, strings and parts of words are free',
    rule: checkIdentifiers,
    texts: {
      'packages/transactions/tx/src/a.ts':
        "// a helper\nimport { inspect } from 'node:util'\nconst utility = `common`\n" +
        'export class LockHelper {}\n',
    },
    problems: [/a\.ts:4: LockHelper contains "helper"/],
  },
  {
    title: 'a core is pure, and so is all that it loads',
    rule: checkPureCores,
    texts: {
      'packages/transactions/tx/src/core/step.ts':
        "import { MinHeap } from '@settee/kit/internal'\nimport type { Long } from '@settee/wire'\n" +
        "import { codes } from '../codes.ts'\nimport { join } from 'node:path'\n" +
        'const text = new Date(at).toISOString()\n',
      'packages/transactions/tx/src/core/now.ts': 'const at = Date.now()',
      'packages/transactions/tx/src/codes.ts': 'export const seed = Math.random()',
      'packages/transactions/tx/src/core/step.test.ts': 'setTimeout(() => {}, 1) // tests may',
      'packages/transactions/tx/src/server.ts': 'Date.now() // shells may',
    },
    problems: [/now\.ts uses Date\.now/, /step\.ts imports node:path/, /codes\.ts uses Math/],
  },
  {
    title: "only the driver layer uses a driver's private members",
    rule: checkPrivateMembers,
    texts: {
      'packages/transactions/at/src/a.ts': 'if (pool._closed) return',
      'packages/transactions/at/src/b.ts':
        "const { a: _a, ..._rest } = ask('t._rowid') // pool._closed",
      'packages/platform/drivers/src/a.ts': 'if (pool._closed) return',
    },
    problems: [/at\/src\/a\.ts uses the private member _closed/],
  },
  {
    title: 'published code binds its metrics through the table in src/metrics.ts',
    rule: checkMetricTables,
    texts: {
      'packages/transactions/at/src/a.ts': "ctx.meter.gauge('settee_a', { summary }, read)",
      'packages/transactions/at/src/a.test.ts': "meter.counter('a_total', { summary })",
      'packages/transactions/at/src/b.ts':
        "metrics.bind(meter, 'settee_b_total') // meter.counter('b')",
      'packages/transactions/at/src/c.ts': 'const more = defineMetrics({})',
      'packages/transactions/at/src/metrics.ts': 'export const metrics = defineMetrics({})',
      'packages/platform/boot/src/a.ts': 'counter: (name, options) => meter.counter(name, options)',
      'packages/base/kit/src/a.ts': "meter.histogram('a_seconds', { summary })",
    },
    problems: [/at\/src\/a\.ts calls meter\.gauge/, /at\/src\/c\.ts defines metrics/],
  },
  {
    title: "users' files are decoded by kit",
    rule: checkFileReaders,
    texts: {
      'packages/transactions/tx/src/a.ts': "const token = readFileSync(path, 'utf8')",
      'packages/transactions/tx/src/b.ts': 'const token = decodeText(await readFile(path), path)',
      'packages/transactions/tx/src/a.test.ts': "readFileSync(path, 'utf8')",
      'packages/transactions/tx/src/c.ts': 'const ca = await readFile(path)',
      'packages/transactions/tx/src/d.ts': "const token = process.env['TOKEN']",
      'packages/transactions/tx/src/e.ts': 'const { TOKEN } = process.env',
      'packages/transactions/tx/src/f.ts': 'const rules = JSON.parse(readTextFile(path))',
      'packages/transactions/tx/src/g.ts': 'const certificate = new X509Certificate(text)',
      'packages/transactions/tx/src/h.ts': 'const units = { ms: 1, s: 1000 }',
      'packages/transactions/tx/src/i.ts': "start({ env: process.env }); env['A'] = 'b'",
    },
    problems: [
      /a\.ts decodes a file itself/,
      /c\.ts decodes a file itself/,
      /d\.ts reads a variable/,
      /e\.ts reads a variable/,
      /f\.ts parses JSON/,
      /g\.ts parses PEM/,
      /h\.ts parses a duration/,
    ],
  },
  {
    title: 'terminal output must pass through printable',
    rule: checkTerminalWriters,
    texts: {
      'packages/transactions/tx/src/a.ts': 'process.stderr.write(reason)',
      'packages/transactions/tx/src/b.ts': 'process.stderr.write(printable(reason))',
      'packages/transactions/tx/src/c.ts': '// console.log(reason)',
    },
    problems: [/a\.ts writes to the terminal itself/],
  },
  {
    title: 'only kit turns an error into text',
    rule: checkErrorTexts,
    texts: {
      'packages/transactions/tx/src/a.ts':
        'log(`failed: ${String(error)}`)\nlog((error as Error).stack)',
      'packages/transactions/tx/src/b.ts':
        "const text = cause instanceof Error ? cause.message : ''",
      'packages/transactions/tx/src/c.ts': "// tidy: an error of Settee's own code\nString(error)",
      'packages/transactions/tx/src/d.ts': 'log(describeError(error))',
    },
    problems: [/a\.ts:1 /, /a\.ts:2 /, /b\.ts:1 /],
  },
  {
    title: 'an error code has one owner',
    rule: checkErrorCodes,
    texts: {
      'packages/transactions/tx/src/errors.ts': 'export const a = {\n  SETTEE_X_LOST: {\n  },\n}',
      'packages/calls/rpc/src/errors.ts':
        'export const a = {\n  SETTEE_X_LOST: { retryable: true },\n}',
    },
    problems: [/tx\/src\/errors\.ts declares SETTEE_X_LOST, as packages\/calls\/rpc/],
  },
  {
    title: 'links lead to files and headings that exist',
    rule: checkLinks,
    texts: {
      'docs/a.md':
        '# The `tx` package\n## 全局锁\n[ok](#the-tx-package) [ok](#全局锁) [ok](../README.md)\n' +
        '[web](https://example.org) `[code](none.md)`\n[gone](none.md) [off](../README.md#off)',
      'README.md': '# Settee\n',
    },
    problems: [/none\.md does not exist/, /no heading #off/],
  },
  {
    title: 'a translation keeps the structure of its original',
    rule: checkTranslations,
    texts: {
      'README.md': '# A\n## B\n```sh\n# no heading\n```\n',
      'README.zh-CN.md': '# 甲\n## 乙\n```sh\n# 不是标题\n```\n',
      'docs/start.md': '# A\n## B\n',
      'docs/zh/start.md': '# 甲\n',
    },
    problems: [/docs\/zh\/start\.md departs from docs\/start\.md at heading or code block 2/],
  },
  {
    title: 'folders of one machine are found, routes and globs are not',
    rule: checkMachinePaths,
    texts: {
      'docs/a.md': ['cd /', 'home/me/settee\nhttps://example.org/home/page\n**/shop/**'].join(''),
    },
    problems: [/a\.md:1 names/],
  },
  {
    title: 'the lock and .npmrc name no registry',
    rule: checkRegistry,
    texts: {
      'package-lock.json': JSON.stringify({
        packages: {
          'node_modules/a': { resolved: 'https://registry.example/a.tgz' },
          'node_modules/@settee/kit': { resolved: 'packages/base/kit', link: true },
        },
      }),
      '.npmrc': 'fund=false\nregistry=https://registry.example/\n',
    },
    problems: [/node_modules\/a comes from/, /\.npmrc names a registry/],
  },
  {
    title: 'a licence must be on the list',
    rule: checkLicenses,
    texts: {
      'package-lock.json': JSON.stringify({
        packages: {
          'node_modules/a': { license: 'GPL-3.0-only' },
          'node_modules/b': { license: 'GPL-3.0-only' },
          'node_modules/c': {},
        },
      }),
      'node_modules/b/package.json': '{"license":"MIT"}',
    },
    problems: [/node_modules\/a has licence GPL/, /node_modules\/c has licence \(none\)/],
  },
]

describe('tidy rules', () => {
  for (const { title, rule, texts, problems } of cases) {
    test(title, () => {
      const found = rule(fakeRepository(texts))
      assert.equal(found.length, problems.length, found.join('\n'))
      for (const [index, expected] of problems.entries()) assert.match(found[index]!, expected)
    })
  }
})

test('imports are found in every form, and not in comments or templates', () => {
  const source = [
    "import { a } from 'one'",
    "import type { B } from 'two'",
    'import {',
    '  c, // a comment',
    "} from 'three'",
    "import 'four'",
    "export * from 'five'",
    "const six = await import('six')",
    "// import { no } from 'comment'",
    "const text = `\nimport { no } from 'template'\n`",
    'const pattern = /[\'"`]/',
    "export type { D } from 'seven'",
  ].join('\n')
  const found = parseText(source).imports.map(({ specifier, isTypeOnly }) =>
    isTypeOnly ? `type ${specifier}` : specifier,
  )
  assert.deepEqual(found.toSorted(), [
    'five',
    'four',
    'one',
    'six',
    'three',
    'type seven',
    'type two',
  ])
})

test('the rules about published code see the files of a package that has a manifest', () => {
  const repository = fakeRepository({
    'packages/work/mq/package.json': manifest('@settee/mq'),
    'packages/work/mq/src/a.ts': [
      "console.log(readFileSync(path, 'utf8'), pool._clients, meter.counter('a'))",
      'defineErrors({\n  SETTEE_A: {},\n  SETTEE_A: {},\n})',
      'String(error)',
    ].join('\n'),
  })
  for (const rule of [
    checkErrorCodes,
    checkFileReaders,
    checkMetricTables,
    checkPrivateMembers,
    checkTerminalWriters,
    checkErrorTexts,
  ]) {
    assert.equal(rule(repository).length, 1, rule.name)
  }
})

test('blanking keeps every line where it is', () => {
  const source = "a /* one\ntwo */ b\nconst c = 'text' // end\nd = `x\ny`\n"
  const blanked = parseText(source).code
  assert.equal(blanked.length, source.length)
  assert.deepEqual(
    blanked.split('\n').map((line) => line.trim()),
    ['a', 'b', 'const c =', 'd =', '', ''],
  )
})

test('licence expressions follow AND and OR', () => {
  assert.ok(isAllowedLicense('(MIT OR GPL-3.0)'))
  assert.ok(isAllowedLicense('(Apache-2.0 AND BSD-3-Clause)'))
  assert.ok(!isAllowedLicense('MIT AND AGPL-3.0'))
})
