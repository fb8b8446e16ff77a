/**
 * Writes `bundle/`, the content of the single package that `npm pack` makes in the root. It is a
 * copy of each built package, in which imports of `@settee/NAME` have become relative paths, so
 * that every package manager installs it without asking a registry for a package of ours. The
 * JavaScript is then merged into few files; declarations and other files keep their places.
 */
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { lockCheckout } from '../checkout-lock.ts'
import type { Workspace } from '../tidy/repository.ts'
import { rootDirectory } from '../tool.ts'
import { listFiles, relativeSpecifier, writeFolder } from './folders.ts'
import { mergeModules } from './merge.ts'
import { builtEntriesOf, readPackages } from './packages.ts'
import { rewriteSpecifiers } from './specifiers.ts'

/** Source maps point at sources, which the bundle does not have. */
const leftOut = /\.map$|\.tsbuildinfo$/
const compiled = /^dist\/(?!site\/).*\.(js|d\.ts)$/
/** The demo stays as it is, because it starts its own files as processes. */
const merged = /^[^/]+\/dist\/(?!site\/|demo\/).*\.js$/

/** What every process loads, then every application, one with a database, and one with PostgreSQL. */
const chunks = {
  base: ['kit/', 'wire/'],
  application: ['settee/dist/index.js'],
  database: [
    'drivers/dist/internal.js',
    'sql/dist/text/index.js',
    'at/dist/internal.js',
    'at/dist/resource.js',
    'at/dist/branch.js',
    'at/dist/in-quotes.js',
    'at/dist/local-transaction.js',
    'drivers/dist/prisma/tracing-hook.js',
    'drivers/dist/versions.js',
    'tx/dist/resource.js',
  ],
  'postgres-drivers': ['drivers/dist/postgres/index.js'],
  // The parts of AT mode that load later share these, which would give each a file of its own.
  'postgres-tables': [
    'at/dist/postgres/catalog/table-cache.js',
    'at/dist/postgres/column-values.js',
    'at/dist/postgres/definite-failure.js',
    'at/dist/postgres/plan.js',
    'at/dist/postgres/roles.js',
    'at/dist/postgres/undo-table.js',
    'at/dist/postgres/undo/context.js',
  ],
}
/** Every application loads these, and uses a small part of them. Both have the MIT licence. */
const copiedPackages = ['valibot', '@valibot/to-json-schema']

const packages = readPackages()
const targets = new Map(
  packages.flatMap((one) =>
    builtEntriesOf(one).map(([specifier, path]) => [specifier, posix.join(folderOf(one), path)]),
  ),
)

{
  using _lock = lockCheckout('build')
  const files = packages.flatMap(filesOf)
  const modules = files.filter(([path]) => merged.test(path))
  const scripts = await mergeModules(new Map(modules.map(([path, code]) => [path, String(code)])), {
    entries: [...targets.values()],
    // Inside the package `settee`, whose manifest resolves `#demo`.
    chunkFolder: 'settee/chunks',
    chunks,
    startModules: [targets.get('@settee/at/postgres')!],
    copiedPackages,
  })
  const others = files.filter(([path]) => !merged.test(path))
  writeFolder(join(rootDirectory, 'bundle'), new Map([...others, ...scripts, licences()]))
}

function licences(): [path: string, content: string] {
  const notices = copiedPackages.map((name) => {
    const licence = readFileSync(join(rootDirectory, 'node_modules', name, 'LICENSE.md'), 'utf8')
    return `# ${name}\n\n${licence}`
  })
  return ['THIRD-PARTY-LICENSES.md', notices.join('\n')]
}

function folderOf({ directory }: Workspace): string {
  return posix.basename(directory)
}

function filesOf(workspace: Workspace): [path: string, content: string | Buffer][] {
  const home = join(rootDirectory, workspace.directory)
  const { version, files = [], imports = {} } = workspace.manifest
  const paths = files
    .filter((folder) => folder !== 'src' && !folder.startsWith('!'))
    .flatMap((folder) => listFiles(join(home, folder)).map((file) => `${folder}/${file}`))
    .filter((path) => !leftOut.test(path))
  const builtImports = Object.entries(imports).map(([key, target]) => [key, target['default']])
  const manifest = { version, type: 'module', imports: Object.fromEntries(builtImports) as object }
  return [
    [`${folderOf(workspace)}/package.json`, `${JSON.stringify(manifest, undefined, 2)}\n`],
    ...paths.map((file): [string, string | Buffer] => {
      const path = `${folderOf(workspace)}/${file}`
      const bytes = readFileSync(join(home, file))
      return [path, compiled.test(file) ? link(path, bytes.toString()) : bytes]
    }),
  ]
}

function link(path: string, text: string): string {
  const code = text.replace(/^\/\/# sourceMappingURL=.*\n?/m, '')
  return rewriteSpecifiers(path, code, (specifier) => {
    // Declarations keep the extension of the sources, which older compilers do not resolve.
    if (specifier.startsWith('.')) return specifier.replace(/\.ts$/, '.js')
    if (!/^(@settee\/|settee(\/|$))/.test(specifier)) return specifier
    const target = targets.get(specifier)
    if (target === undefined) throw new Error(`${path} imports "${specifier}", which is not built`)
    return relativeSpecifier(path, target)
  })
}
