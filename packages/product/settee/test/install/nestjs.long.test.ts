/**
 * Installs the tarball in projects of each NestJS release. Each project compiles the specs of
 * `@settee/nestjs` against the packed declarations, and runs them on Express and on Fastify.
 */
import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { before, test } from 'node:test'
import { createScratch, pack, Project, root, version } from './project.ts'

const scratch = createScratch()
const tarball = join(scratch, 'packed', `settee-${version}.tgz`)
const nestPackages = ['common', 'core', 'testing', 'platform-express', 'platform-fastify']
const tools = ['reflect-metadata@0.2.2', 'rxjs@7.8.2', 'typescript@5.9.3', '@types/node@24']
const jestPackages = ['jest@30.5.2', 'ts-jest@29.4.15', '@types/jest@30.0.0']

before(() => pack(join(scratch, 'packed')))

for (const [major, type] of [
  [10, 'commonjs'],
  [11, 'commonjs'],
  [12, 'module'],
] as const) {
  test(`NestJS ${major} works in a project of the type ${type}`, async (t) => {
    const project = new Project(join(scratch, `nest-${major}`))
    cpSync(join(root, 'packages/product/nestjs/test/fixtures/project'), project.folder, {
      recursive: true,
    })
    project.write({ 'package.json': { type } })
    const nest = nestPackages.map((name) => `@nestjs/${name}@${major}`)
    await project.run('npm', 'install', ...nest, ...tools, ...(major === 11 ? jestPackages : []))
    // A separate step, in which npm checks Settee's peer ranges against the installed versions.
    await project.run('npm', 'install', tarball)
    await project.run('node', 'node_modules/typescript/bin/tsc')
    for (const platform of ['express', 'fastify']) {
      await t.test(`on ${platform}`, async () => {
        const args = ['node', '--test-reporter=tap', 'dist/all.spec.js']
        const { stdout } = await project.run('env', `NEST_PLATFORM=${platform}`, ...args)
        assert.match(stdout, /^# pass [1-9]/m)
      })
    }
    if (major !== 11) return
    await t.test('in Jest', async () => {
      const transform = { '\\.ts$': 'ts-jest' }
      project.write({ 'jest.config.json': { roots: ['jest'], transform } })
      const jest = 'node_modules/jest/bin/jest.js'
      const { stderr } = await project.run('node', '--experimental-vm-modules', jest)
      assert.match(stderr, /Tests: +1 passed/)
    })
  })
}
