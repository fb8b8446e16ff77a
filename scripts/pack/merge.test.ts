import assert from 'node:assert/strict'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { writeFolder } from './folders.ts'
import { mergeModules } from './merge.ts'
import { pinImportMeta } from './module-text.ts'

const modules = new Map(
  Object.entries({
    'a/index.js': `
      export * from './deep/place.js'
      export { state } from './state.js'
      export { Failure as Other } from './other.js'
      export { Failure } from './failure.js'
      export { plain } from '../bin/plain.js'
      export const loadLater = () => import('./later.js')`,
    'a/deep/place.js':
      'export const place = [import.meta.url, import.meta.filename, import.meta.dirname]',
    'a/state.js': 'export const state = []',
    'a/failure.js': 'export class Failure {}',
    'a/other.js': 'export class Failure {}',
    'a/later.js': `import { state } from './state.js'; state.push('later')`,
    'b/worker.js': `import { state } from '../a/state.js'; state.push(new URL(import.meta.url).search)`,
  }),
)

test('merged modules exist once, and keep their names, their places and lazy imports', async (t) => {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'settee-merge-')))
  t.after(() => rmSync(folder, { recursive: true }))
  const files = await mergeModules(modules, {
    entries: ['a/index.js'],
    chunkFolder: 'a/chunks',
    chunks: { main: ['a/index.js'] },
    copiedPackages: [],
  })
  assert.ok(!files.has('a/state.js'))
  files.set('package.json', '{ "type": "module" }').set('bin/plain.js', 'export const plain = 1')
  writeFolder(folder, files)
  const urlOf = (path: string): string => pathToFileURL(join(folder, path)).href

  const { place, state, Failure, Other, plain, loadLater } = await import(urlOf('a/index.js'))
  const path = 'a/deep/place.js'
  assert.deepEqual(place, [urlOf(path), join(folder, path), join(folder, 'a/deep')])
  assert.equal((await import(urlOf(path))).place, place)
  assert.deepEqual([Failure.name, Other.name, plain], ['Failure', 'Failure', 1])
  await import(`${urlOf('b/worker.js')}?id=1`)
  await loadLater()
  assert.deepEqual(state, ['?id=1', 'later'])
})

test('a chunk leaves out what an index only re-exports, but keeps its side effects', async () => {
  const sources = {
    'app.js': `import { near } from './library.js'; export const run = () => near()`,
    'library.js': ['near', 'far', 'effect']
      .map((name) => `export * from './${name}.js'`)
      .join('\n'),
    'near.js': `export function near() { return 'NEAR' }`,
    'far.js': `export function far() { return 'FAR' }`,
    'effect.js': `globalThis.effect = 'EFFECT'`,
  }
  const files = await mergeModules(new Map(Object.entries(sources)), {
    entries: ['app.js', 'library.js'],
    chunkFolder: 'chunks',
    chunks: { main: ['app.js'] },
    copiedPackages: [],
  })
  assert.deepEqual(files.get('chunks/main.js')!.match(/NEAR|FAR|EFFECT/g), ['NEAR', 'EFFECT'])
  assert.equal([...files.values()].join().match(/NEAR|FAR|EFFECT/g)!.length, 3)
})

test('a chunk of a folder has only the modules that the other chunks use', async () => {
  const sources = {
    'app.js': `import { near } from './kit/index.js'; export const run = () => near() + 'APP'`,
    'kit/index.js': `export * from './near.js'\nexport * from './far.js'`,
    'kit/near.js': `export function near() { return 'NEAR' }`,
    'kit/far.js': `export const far = Promise.resolve('FAR')`,
  }
  const files = await mergeModules(new Map(Object.entries(sources)), {
    entries: ['app.js', 'kit/index.js'],
    chunkFolder: 'chunks',
    chunks: { base: ['kit/'], main: ['app.js'] },
    copiedPackages: [],
  })
  assert.deepEqual(files.get('chunks/base.js')!.match(/NEAR|FAR|APP/g), ['NEAR'])
})

test('a use of import.meta that merging would change is refused', () => {
  for (const code of ['import.meta.main', `import.meta.resolve('./b.js')`, 'f(import.meta)'])
    assert.throws(() => pinImportMeta('a.js', code), /a\.js uses import\.meta.*merged file/)
})
