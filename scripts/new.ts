/**
 * `npm run new -- NAME`: makes the package of a new service and adds it to the control plane.
 *
 *     packages/NAME                           from new-package/greeter, which runs where it stands
 *     packages/server/src/control-plane.ts    a word in the list, and its import
 *     packages/server/package.json, lock      a dependency
 *     packages/settee                         its entry points as settee/NAME, by `npm run entries`
 */
import './answer-help.ts'
import { execFileSync } from 'node:child_process'
import {
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { processSettings, systemApi } from '@settee/boot'
import { createControlPlane } from '@settee/server'
import { parseSync } from 'oxc-parser'
import type { Manifest } from './tidy/repository.ts'
import { blankNonCode } from './tidy/source-text.ts'
import { rootDirectory, toolCommand } from './tool.ts'

const templateDirectory = join(rootDirectory, 'scripts/new-package/greeter')
const listFile = 'packages/server/src/control-plane.ts'
const serverFile = 'packages/server/package.json'

/** The new manifest is that of a neighbour, with these entries and dependencies of it. */
const neighbourFile = 'packages/registry/package.json'
const entries = ['./api', './module']
const dependencies = ['@settee/boot', '@settee/kit', 'valibot']

const [name = '', ...others] = process.argv.slice(2)
const directory = `packages/${name}`
const refusal = findRefusal()
if (refusal === undefined) {
  joinControlPlane()
  makePackage()
  execFileSync(...toolArguments('oxfmt', directory, listFile, serverFile))
  await import('./write-entries.ts')
  install()
  console.log(`${directory} is made and stands in ${listFile}. Next:

  npm test -- ${directory}/
  npm run prepare    # builds its page into the console
  npx settee dev     # and meanwhile: npx settee ${name} greet Ada

Its README.md says what it is for; ARCHITECTURE.md and CHANGELOG.md name it too.`)
} else {
  process.stderr.write(`${refusal}\n`)
  process.exitCode = 2
}

/** What is wrong with the name, and what to do. */
function findRefusal(): string | undefined {
  const shown = JSON.stringify([name, ...others].join(' ').slice(0, 40))
  if (!/^[a-z][a-z0-9]{1,29}$/.test(name) || others.length > 0) {
    return `${shown} cannot name a service; take one noun in small letters: npm run new -- mailer`
  }
  if (existsSync(join(rootDirectory, directory))) {
    return `${directory} is there already; take another name`
  }
  if (takenWords().has(name) || parseSync('name.ts', `const ${name} = 0`).errors.length > 0) {
    return `${shown} means something else in settings, commands or code; take another noun`
  }
  return undefined
}

/** Words of settings and commands, and of the code that will name the service. */
function takenWords(): ReadonlySet<string> {
  const around = [listFile, 'packages/settee/src/cli.ts'].map((path) => join(rootDirectory, path))
  const code = [...around, ...globSync(`${templateDirectory}/**/*.{ts,tsx}`)]
    .map((path) => blankNonCode(readFileSync(path, 'utf8'), false))
    .join('\n')
  return new Set([
    ...createControlPlane().modules.map((module) => module.name),
    ...Object.keys({ ...processSettings, ...systemApi.methods }),
    ...Object.keys(readManifest('packages/settee/package.json').exports!).map((key) =>
      key.slice(2),
    ),
    ...(code.match(/\b[a-z]\w*/g) ?? []),
  ])
}

function makePackage(): void {
  const title = `${name[0]!.toUpperCase()}${name.slice(1)}`
  for (const path of globSync('**/*.*', { cwd: templateDirectory })) {
    const text = readFileSync(join(templateDirectory, path), 'utf8')
    write(`${directory}/${path}`, text.replaceAll('greeter', name).replaceAll('Greeter', title))
  }
  const neighbour = readManifest(neighbourFile)
  writeManifest(`${directory}/package.json`, {
    ...neighbour,
    name: `@settee/${name}`,
    description: 'Greets, and remembers whom.',
    exports: pick(neighbour.exports, entries),
    dependencies: pick(neighbour.dependencies, dependencies),
  })
}

function joinControlPlane(): void {
  const text = readFileSync(join(rootDirectory, listFile), 'utf8')
  const joined = text
    .replace(
      /(?<=\/module'\n)(?!.*\/module'\n)/,
      `import { ${name} } from '@settee/${name}/module'\n`,
    )
    .replace(/(services: readonly Module\[\] = \[[^\]]*?),?\s*\]/, `$1, ${name}]`)
  if (!joined.includes(`, ${name}]`)) {
    throw new Error(
      `${listFile} has no list of services as it was; teach scripts/new.ts the new one`,
    )
  }
  write(listFile, joined)
  const server = readManifest(serverFile)
  const own = { [`@settee/${name}`]: server.version }
  writeManifest(serverFile, { ...server, dependencies: { ...server.dependencies, ...own } })
}

/** Needs no network, as nothing comes from outside that is not there. `npm install` does the same. */
function install(): void {
  const args = ['install', '--package-lock-only', '--offline', '--ignore-scripts']
  execFileSync('npm', args, { cwd: rootDirectory, shell: process.platform === 'win32' })
  const link = join(rootDirectory, 'node_modules', '@settee', name)
  // One of an earlier attempt may have stayed.
  rmSync(link, { force: true })
  symlinkSync(join('..', '..', directory), link, 'junction')
}

function toolArguments(tool: string, ...args: string[]): [string, string[], { cwd: string }] {
  const [command, ...first] = toolCommand(tool)
  return [command, [...first, ...args], { cwd: rootDirectory }]
}

function pick<Value>(
  from: Readonly<Record<string, Value>> = {},
  keys: readonly string[],
): Readonly<Record<string, Value>> {
  return Object.fromEntries(keys.map((key) => [key, from[key]!]))
}

function readManifest(path: string): Manifest {
  return JSON.parse(readFileSync(join(rootDirectory, path), 'utf8')) as Manifest
}

function writeManifest(path: string, manifest: Manifest): void {
  write(path, `${JSON.stringify(manifest, undefined, 2)}\n`)
}

function write(path: string, text: string): void {
  mkdirSync(dirname(join(rootDirectory, path)), { recursive: true })
  writeFileSync(join(rootDirectory, path), text)
}
