import assert from 'node:assert/strict'
import { mkdtempDisposableSync, statSync, utimesSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Repository } from '../tidy/repository.ts'
import { checkEntries, deriveManifests } from './entries.ts'
import { deriveEntryFiles, writeEntryFiles } from './entry-files.ts'
import { listFiles, writeFolder } from './folders.ts'
import { readPackages } from './packages.ts'
import { rewriteSpecifiers } from './specifiers.ts'

test('specifiers change in every kind of import, and not in comments or strings', () => {
  const source = (name: string) => `
    // 中文 import a from 'old'
    import a from '${name}'
    import '${name}'
    export * from "${name}"
    export { b } from '${name}'
    declare module '${name}' {}
    type C = import('${name}').C
    const d = [import('${name}'), require('${name}'), import.meta.resolve('${name}'), 'old', load('old')]`
  assert.equal(
    rewriteSpecifiers('a.ts', source('old'), () => './new.js'),
    source('./new.js'),
  )
})

function repositoryOf(files: ReadonlyMap<string, string>): Repository {
  return { files: [...files.keys()], read: (path) => files.get(path) }
}

function manifests(txRange: string): Map<string, string> {
  const at = {
    name: '@settee/at',
    version: '1.0.0',
    exports: {
      './sqlite': { default: './dist/sqlite.js' },
      './web': { '@settee/source': './web.ts' },
    },
    dependencies: { valibot: '1.0.0' },
    peerDependencies: { pg: '^8.7.0' },
  }
  const tx = {
    name: '@settee/tx',
    version: '1.0.0',
    dependencies: { pg: '^8.7.0', valibot: txRange },
  }
  return new Map([
    ['package.json', '{}'],
    ['packages/transactions/at/package.json', JSON.stringify(at)],
    ['packages/product/settee/package.json', '{"name":"settee"}'],
    ['packages/transactions/tx/package.json', JSON.stringify(tx)],
  ])
}

test('built entry points are re-exported, and a driver becomes an optional peer', () => {
  const derived = deriveManifests(repositoryOf(manifests('1.0.0')))
  const own = JSON.parse(derived.get('packages/product/settee/package.json')!)
  assert.deepEqual(Object.keys(own.exports), ['./at/sqlite'])
  assert.deepEqual(JSON.parse(derived.get('package.json')!), {
    dependencies: { valibot: '1.0.0' },
    peerDependencies: { pg: '^8.7.0' },
    peerDependenciesMeta: { pg: { optional: true } },
  })
})

test('the check names a re-export that is missing or left over', () => {
  const files = new Map([
    ...manifests('1.0.0'),
    ...deriveManifests(repositoryOf(manifests('1.0.0'))),
  ])
  for (const [path, text] of deriveEntryFiles(repositoryOf(files))) files.set(path, text)
  assert.deepEqual(checkEntries(repositoryOf(files)), [])
  files.delete('packages/product/settee/src/entries/at/sqlite.ts')
  files.set('packages/product/settee/src/entries/gone.ts', '')
  assert.deepEqual(checkEntries(repositoryOf(files)), [
    'packages/product/settee/src/entries/at/sqlite.ts is out of date',
    'packages/product/settee/src/entries/gone.ts is out of date',
  ])
})

test('writing deletes a left-over entry file, and does not touch a current one', () => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'entries-'))
  const entry = 'packages/product/settee/src/entries/at/sqlite.ts'
  const leftOver = 'packages/product/settee/src/entries/gone.ts'
  const files = manifests('1.0.0')
  writeFolder(
    root.path,
    new Map([...files, ...deriveManifests(repositoryOf(files)), [leftOver, '']]),
  )
  writeEntryFiles(root.path)
  assert.deepEqual(
    listFiles(root.path).filter((path) => path.endsWith('.ts')),
    [entry],
  )
  utimesSync(join(root.path, entry), 1, 1)
  writeEntryFiles(root.path)
  assert.equal(statSync(join(root.path, entry)).mtimeMs, 1000)
})

test('two ranges of one dependency are refused', () => {
  assert.throws(() => deriveManifests(repositoryOf(manifests('2.0.0'))), /wants valibot 2\.0\.0/)
})

test('every package is built when it is packed, and names the oldest supported Node', () => {
  for (const { directory, manifest } of readPackages()) {
    const { scripts, engines } = manifest as unknown as Record<string, Record<string, string>>
    assert.equal(scripts?.['prepack'], 'node ../../../scripts/lifecycle.js', directory)
    assert.equal(engines?.['node'], manifest.name === 'settee' ? '>=20' : '>=26.10', directory)
  }
})
