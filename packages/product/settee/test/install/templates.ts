/** Creates projects from the templates of `settee init`, and changes them as the guide says. */
import assert from 'node:assert/strict'
import { cpSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Project, root } from './project.ts'

/** Runs `settee init` of the installation in `installed`, for a new folder beside it. */
export async function initTemplate(
  installed: Project,
  template: string,
  name: string = template,
): Promise<Project> {
  const folder = join(dirname(installed.folder), `${name}-shop`)
  await installed.run('node_modules/.bin/settee', 'init', folder, '--template', template)
  return new Project(folder)
}

/** Runs the project's own tests, and fails unless there are at least `minCount` and all pass. */
export async function assertOwnTestsPass(project: Project, minCount = 2): Promise<void> {
  const { stdout } = await project.run('npm', 'test')
  assert.ok(Number(/^ℹ pass (\d+)\nℹ fail 0\n/m.exec(stdout)?.[1]) >= minCount, stdout)
}

/** Copies a NestJS service without Settee into a project of the template, to use its packages. */
export function copyExistingService(nest: Project): Project {
  const service = new Project(join(nest.folder, 'existing'))
  cpSync(join(import.meta.dirname, '..', 'fixtures', 'nest-service'), service.folder, {
    recursive: true,
  })
  cpSync(join(nest.folder, 'tsconfig.json'), join(service.folder, 'tsconfig.json'))
  return service
}

/** Applies the diff of the guide to that service, and returns the added and changed lines. */
export async function applyGuideDiff(service: Project): Promise<string[]> {
  const guide = readFileSync(join(root, 'docs', 'guides', 'nestjs.md'), 'utf8')
  const diff = /^```diff\n([^]*?)^```/m.exec(guide)![1]!
  service.write({ 'guide.diff': diff })
  await service.run('git', 'init', '--quiet')
  await service.run('git', 'apply', 'guide.diff')
  const lines = diff.split('\n').filter((line) => /^\+(?!\+\+ )/.test(line))
  assert.ok(guide.includes(`these ${lines.length} lines`), 'the guide gives the right number')
  return lines.map((line) => line.slice(1))
}

export async function postJson(url: string, body: object): Promise<number> {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })
  await response.arrayBuffer()
  return response.status
}
