// covers: settee nestjs workflow docs
/**
 * Writes the files of the tutorial into its template, and runs its tests against the packed product
 * and a real PostgreSQL. `tutorial.long.test.ts` also runs the servers and the deployment.
 */
import assert from 'node:assert/strict'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { onCleanUp } from '@settee/test-support/owner'
import { copyTemplate } from '../../src/commands/init.ts'
import { initOnce, projectFolder } from './initialized.ts'
import { createScratch, Project, readJson, root, version } from './project.ts'
import { TutorialReader } from './tutorial-reader.ts'
import { readSteps, type Step } from './tutorial-steps.ts'

type Manifest = Record<'dependencies' | 'devDependencies', Record<string, string>>

const scratch = createScratch()
const steps = readSteps()

/** The steps that need neither `npm start` nor a deployment. */
function needsNoServer(step: Step): boolean {
  if (step.kind === 'run') return /migration:generate|^npm test/.test(step.commands[0]!)
  return ['write', 'patch', 'excerpt'].includes(step.kind)
}

/** Installs the template. Its largest packages, the compiler and PostgreSQL, are this checkout's. */
async function createShop(tarball: string): Promise<Project> {
  const shop = new Project(join(scratch, 'shop'))
  symlinkSync(join(root, 'node_modules'), join(scratch, 'node_modules'))
  await copyTemplate(shop.folder, 'shop', 'nestjs')
  const manifest = readJson(join(shop.folder, 'package.json')) as Manifest
  const { '@nestjs/testing': testing } = manifest.devDependencies
  const dependencies = { ...manifest.dependencies, settee: `file:${tarball}` }
  const devDependencies = { '@nestjs/testing': testing }
  shop.write({ 'package.json': { ...manifest, name: 'shop', dependencies, devDependencies } })
  await shop.run('npm', 'install', '--legacy-peer-deps')
  return shop
}

test("the tutorial's files compile, its migration is generated, and its tests pass", async (t) => {
  assert.equal((await initOnce()).code, 0)
  const tarball = join(projectFolder, 'vendor', `settee-${version}.tgz`)
  const shop = await createShop(tarball)

  // Under `npm start`, the shop would have applied the template's migrations.
  const database = await sharePostgres()
  onCleanUp(t, () => database.stop())
  shop.env['DATABASE_URL'] = database.url
  await shop.run('npm', 'run', 'build')
  await shop.run('node', '-e', `require('./dist/database/migrate').migrate()`)

  await using reader = await TutorialReader.create(shop.folder, tarball)
  reader.useDevelopmentDatabase(database.url)
  const chosen = steps.filter(needsNoServer)
  assert.equal(chosen.filter(({ kind }) => kind === 'run').length, 2)
  for (const step of chosen) await reader.follow(step)
})

test('the Chinese tutorial has the same commands, files and outputs', () => {
  const shown = steps.filter(({ kind }) => kind !== 'interrupt' && kind !== 'restart')
  assert.deepEqual(readSteps('docs/zh/start/tutorial.md'), shown)
})
