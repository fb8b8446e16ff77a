/** Tests the tarballs of the separate packages, for projects that depend on `@settee/NAME`. */
import assert from 'node:assert/strict'
import { cpSync, existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { before, test } from 'node:test'
import {
  allPackages,
  createScratch,
  importEach,
  listEntries,
  pack,
  Project,
  rollbackProgram,
  root,
  version,
} from './project.ts'

const scratch = createScratch()
const packed = join(scratch, 'packed')
const project = new Project(join(scratch, 'app'))

before(async () => {
  // Packing the root builds all packages, so the others need no build of their own.
  await pack(join(scratch, 'single'))
  await pack(join(scratch, 'kit'), '--workspace=packages/base/kit')
  await pack(packed, ...allPackages, '--ignore-scripts')
  await project.run(
    'npm',
    'install',
    '--prefix=.',
    ...readdirSync(packed).map((file) => join(packed, file)),
  )
})

test('a package that cannot be built is not packed', async () => {
  const clone = new Project(join(scratch, 'clone', 'packages', 'product', 'settee'))
  for (const path of [
    'scripts/lifecycle.js',
    'packages/product/settee/bin',
    'packages/product/settee/package.json',
  ]) {
    cpSync(join(root, path), join(scratch, 'clone', path), { recursive: true })
  }
  cpSync(join(root, 'package.json'), join(scratch, 'clone', 'package.json'))
  const { code, stderr } = await clone.start('npm', 'pack').ended
  assert.equal(code, 1)
  assert.match(stderr, /cannot be built and packed yet: run "npm ci"/)
})

test('the packages contain their licence, the console and no tests', () => {
  const files = readdirSync(join(project.folder, 'node_modules/@settee'), {
    recursive: true,
    encoding: 'utf8',
  })
  assert.deepEqual(
    files.filter((file) => /\.test\.|\/test-|tsbuildinfo|building-/.test(file)),
    [],
  )
  assert.ok(files.includes('console/dist/site/index.html'))
  assert.ok(files.includes('kit/LICENSE'))
})

test('every entry point loads under both of its names', async () => {
  const names = listEntries().filter((name) => !/^(observe\/opentelemetry|nestjs)/.test(name))
  project.write({ 'import-each.mjs': importEach })
  const both = names.flatMap((name) => [`@settee/${name}`, `settee/${name}`])
  assert.equal((await project.run('node', 'import-each.mjs', ...both)).stdout, '{}\n')
})

test('@settee/at sees the transactions of the single package when both are installed', async () => {
  const mixed = new Project(join(scratch, 'mixed'))
  const scoped = readdirSync(packed).filter((file) => file !== `settee-${version}.tgz`)
  const tarballs = [
    join(scratch, 'single', `settee-${version}.tgz`),
    ...scoped.map((file) => join(packed, file)),
  ]
  await mixed.run('npm', 'install', '--prefix=.', ...tarballs)
  assert.ok(existsSync(join(mixed.folder, 'node_modules/settee/bundle/kit')))
  mixed.write({ 'rollback.mjs': rollbackProgram('@settee/at/sqlite', '@settee/kit') })
  assert.equal((await mixed.run('node', 'rollback.mjs')).stdout, '70 true\n100\n')
})
