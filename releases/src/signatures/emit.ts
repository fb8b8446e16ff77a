/** Writes the declarations that a checkout would publish, as installed packages. */
import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { promisify } from 'node:util'
import { findEntryPoints, isInternal, type EntryPoint } from '../entry-points.ts'
import { createTemporaryFolder, rootDirectory } from '../releases.ts'

/** Lists the entry points whose signatures are promised. */
export const entriesFile = 'entries.json'

export const compilerOptions = {
  target: 'ES2025',
  lib: ['ES2025', 'ESNext.Collection', 'ESNext.Disposable'],
  module: 'NodeNext',
  customConditions: ['@settee/source'],
  strict: true,
  exactOptionalPropertyTypes: true,
  noUncheckedIndexedAccess: true,
  allowImportingTsExtensions: true,
  skipLibCheck: true,
  types: ['node'],
  typeRoots: [join(rootDirectory, 'node_modules', '@types')],
} as const

/** Fills `target` with `entries.json` and a folder `node_modules/NAME` for each package. */
export async function emitDeclarations(root: string, target: string): Promise<void> {
  using output = createTemporaryFolder()
  const entryPoints = findEntryPoints(root)
  const packages = Map.groupBy(entryPoints, ({ folder }) => folder)
  await compile(root, [...packages.keys()], output.path)
  for (const [folder, own] of packages) {
    const name = own[0]!.packageName
    const installed = join(target, 'node_modules', name)
    mkdirSync(installed, { recursive: true })
    cpSync(join(output.path, relative(root, folder)), installed, { recursive: true })
    const exports = own.map(({ entry, file }) => [
      `.${entry.slice(name.length)}`,
      `./${relative(folder, file).replaceAll('\\', '/').replace(/\.ts$/, '.d.ts')}`,
    ])
    // With a version, the compiler would merge this package and today's of the same version.
    const manifest = { name, type: 'module', exports: Object.fromEntries(exports) }
    writeFileSync(join(installed, 'package.json'), JSON.stringify(manifest))
  }
  const promised = entryPoints.filter(isPromised)
  writeFileSync(join(target, entriesFile), JSON.stringify(promised.map(({ entry }) => entry)))
}

/** The console's components in `web/` are not published. */
function isPromised({ entry, file, folder }: EntryPoint): boolean {
  return !isInternal(entry) && file.startsWith(join(folder, 'src'))
}

async function compile(root: string, folders: readonly string[], outDir: string): Promise<void> {
  const project = {
    compilerOptions: {
      ...compilerOptions,
      declaration: true,
      emitDeclarationOnly: true,
      removeComments: true,
      stripInternal: true,
      noCheck: true,
      rootDir: root,
      outDir,
    },
    include: folders.map((folder) => join(folder, 'src')),
    exclude: [join(root, '**', '*.test.ts')],
  }
  const path = join(outDir, 'tsconfig.json')
  writeFileSync(path, JSON.stringify(project))
  const tsc = join(rootDirectory, 'node_modules', 'typescript', 'bin', 'tsc')
  await promisify(execFile)(process.execPath, [tsc, '-p', path, '--checkers', '1']).catch(
    (cause: { stdout?: string }) => {
      throw new Error(`the compiler cannot emit the declarations: ${cause.stdout}`, { cause })
    },
  )
}
