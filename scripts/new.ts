/**
 * `npm run new -- NAME [--group GROUP]`: creates the package of a new service and adds it to the
 * control plane. The default group is `work`.
 *
 *     packages/GROUP/NAME        a copy of new-package/greeter, which is working code
 *     packages/product/server    an entry in the list of modules, its import, and a dependency
 *     docs/reference             the generated pages, by `npm run docs:reference`
 */
import './answer-help.ts'
import { execFileSync } from 'node:child_process'
import { globSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { parseArgs } from 'node:util'
import { processSettings } from '@settee/boot'
import { createControlPlane } from '@settee/server'
import { parseSync } from 'oxc-parser'
import { listCommands } from '../packages/product/settee/src/commands.ts'
import { groups } from './tidy/group-rules.ts'
import type { Manifest } from './tidy/repository.ts'
import { blankNonCode } from './tidy/source-text.ts'
import { rootDirectory, toolCommand } from './tool.ts'

const templateDirectory = join(rootDirectory, 'scripts/new-package/greeter')
const listFile = 'packages/product/server/src/control-plane.ts'
const serverFile = 'packages/product/server/package.json'

/** The new manifest takes its version, licence and other shared fields from this manifest. */
const modelFile = 'packages/platform/boot/package.json'
/** The file name in `src/` of each entry point. A new package promises none to users. */
const entries = { './internal': 'internal', './internal/api': 'api', './internal/module': 'module' }
/** A service needs `boot`, so it cannot be in an earlier group. */
const serviceGroups = groups.slice(groups.indexOf('platform'), groups.indexOf('product'))

const { values, positionals } = parseArgs({
  options: { group: { type: 'string', default: 'work' } },
  allowPositionals: true,
  strict: false,
})
const [name = '', ...others] = positionals
const group = String(values.group)
const directory = `packages/${group}/${name}`
const refusal = await findRefusal()
if (refusal === undefined) {
  joinControlPlane()
  createPackage()
  execFileSync(...toolArguments('oxfmt', directory, listFile, serverFile))
  await import('./write-entries.ts')
  install()
  writeReference()
  console.log(`${directory} was created and added to ${listFile}. Next:

  npm test -- ${directory}/
  npm run prepare    # builds its page into the console
  npx settee dev     # and meanwhile: npx settee ${name} greet Ada

Describe the service in its README.md, and mention it in ARCHITECTURE.md and CHANGELOG.md.`)
} else {
  process.stderr.write(`${refusal}\n`)
  process.exitCode = 2
}

/** The error message for an unusable name; undefined if the name is fine. */
async function findRefusal(): Promise<string | undefined> {
  const shown = JSON.stringify([name, ...others].join(' ').slice(0, 40))
  if (!/^[a-z][a-z0-9]{1,29}$/.test(name) || others.length > 0) {
    return `${shown} cannot be the name of a service; use one lowercase noun: npm run new -- mailer`
  }
  if (!serviceGroups.includes(group)) {
    return `--group must be one of ${serviceGroups.join(', ')}`
  }
  const [existing] = globSync(`packages/*/${name}`, { cwd: rootDirectory })
  if (existing !== undefined) return `${existing} already exists; choose another name`
  if (
    (await listReservedNames()).has(name) ||
    parseSync('name.ts', `const ${name} = 0`).errors.length > 0
  ) {
    return `${shown} is already used in settings, commands or code; choose another noun`
  }
  return undefined
}

/** The names of settings and commands, and the identifiers in the files that will import the module. */
async function listReservedNames(): Promise<ReadonlySet<string>> {
  const importers = [
    join(rootDirectory, listFile),
    ...globSync(`${templateDirectory}/src/module.*`),
  ]
  const code = importers.map((path) => blankNonCode(readFileSync(path, 'utf8'), false)).join('\n')
  return new Set([
    ...createControlPlane().modules.map((module) => module.name),
    ...Object.keys(processSettings),
    'help',
    ...(await listCommands()).map(({ words }) => words),
    ...Object.keys(readManifest('packages/product/settee/package.json').exports!).map((key) =>
      key.slice(2),
    ),
    ...(code.match(/\b[a-z]\w*/g) ?? []),
  ])
}

function createPackage(): void {
  const title = `${name[0]!.toUpperCase()}${name.slice(1)}`
  for (const path of globSync('**/*.*', { cwd: templateDirectory })) {
    const text = readFileSync(join(templateDirectory, path), 'utf8')
    const names = { greeter: name, Greeter: title, GREETER: name.toUpperCase() }
    write(
      `${directory}/${path}`,
      text.replaceAll(/greeter|Greeter|GREETER/g, (found) => names[found as keyof typeof names]),
    )
  }
  const { devDependencies: _, ...model } = readManifest(modelFile)
  writeManifest(`${directory}/package.json`, {
    ...model,
    name: `@settee/${name}`,
    description: 'Greets users and counts the greetings.',
    sideEffects: false,
    exports: Object.fromEntries(
      Object.entries(entries).map(([entry, file]) => [
        entry,
        {
          '@settee/source': `./src/${file}.ts`,
          types: `./dist/${file}.d.ts`,
          default: `./dist/${file}.js`,
        },
      ]),
    ),
    dependencies: {
      '@settee/boot': model.version,
      ...pick(model.dependencies, ['@settee/kit', '@settee/wire', 'valibot']),
    },
  })
}

function joinControlPlane(): void {
  const text = readFileSync(join(rootDirectory, listFile), 'utf8')
  const joined = text
    .replace(
      /(?<=\/module'\n)(?!.*\/module'\n)/,
      `import { ${name} } from '@settee/${name}/internal/module'\n`,
    )
    .replace(/(services: readonly Module\[\] = \[[^\]]*?),?\s*\]/, `$1, ${name}]`)
  if (!joined.includes(`, ${name}]`)) {
    throw new Error(
      `${listFile} has no list of services in the expected form; update scripts/new.ts`,
    )
  }
  write(listFile, joined)
  const server = readManifest(serverFile)
  const own = { [`@settee/${name}`]: server.version }
  writeManifest(serverFile, { ...server, dependencies: { ...server.dependencies, ...own } })
}

/** Does what `npm install` would, but offline: the package has no new external dependency. */
function install(): void {
  const args = ['install', '--package-lock-only', '--offline', '--ignore-scripts']
  execFileSync('npm', args, { cwd: rootDirectory, shell: process.platform === 'win32' })
  const link = join(rootDirectory, 'node_modules', '@settee', name)
  // An earlier attempt may have left a link.
  rmSync(link, { force: true })
  symlinkSync(join('..', '..', directory), link, 'junction')
}

/** In a new process, because this one has loaded the list of modules without the new one. */
function writeReference(): void {
  const script = join(rootDirectory, 'scripts/docs/write-reference.ts')
  execFileSync(process.execPath, ['--conditions=@settee/source', script], { cwd: rootDirectory })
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
