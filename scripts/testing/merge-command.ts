/**
 * Merges the sources of the `settee` command into few files, as the published package has them. The
 * slower tiers start the command hundreds of times, and loading its 800 source files one by one
 * takes two thirds of each start.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { rolldown, type Plugin } from 'rolldown'
import { rootDirectory } from '../tool.ts'

const launcher = join(rootDirectory, 'packages/product/settee/bin/settee.js')

/** Relative paths, the workspaces and their private `#` names are merged. Node loads all others. */
const ownSpecifier = /^([./#]|@settee\/|settee(\/|$))/

/** Each becomes one file, with all that it imports statically and that no earlier one has. */
const mainFiles = ['wire/src/internal.ts', 'boot/src/internal.ts', 'settee/src/cli.ts']

/** Keeps each file's `import.meta`, so worker threads and templates are found at their sources. */
const keepLocations: Plugin = {
  name: 'settee',
  load(path) {
    if (path.startsWith('\0')) return undefined
    const url = JSON.stringify(pathToFileURL(path).href)
    const values: Readonly<Record<string, string>> = {
      url,
      filename: JSON.stringify(path),
      dirname: JSON.stringify(dirname(path)),
      resolve: `((name) => process.getBuiltinModule('node:url').pathToFileURL(process.getBuiltinModule('node:module').createRequire(${url}).resolve(name)).href)`,
    }
    return readFileSync(path, 'utf8').replaceAll(
      /\bimport\.meta\.(url|filename|dirname|resolve)\b/g,
      (_, name: string) => values[name]!,
    )
  },
}

/** Returns the file that starts the command. All files are removed when this process exits. */
export async function mergeCommand(): Promise<string> {
  // Inside node_modules, so that Node finds the packages of third parties.
  const cache = join(rootDirectory, 'node_modules', '.cache')
  mkdirSync(cache, { recursive: true })
  const dir = mkdtempSync(join(cache, 'command-'))
  process.once('exit', () => rmSync(dir, { recursive: true, force: true }))
  await using build = await rolldown({
    input: { settee: launcher },
    platform: 'node',
    external: (specifier) => !ownSpecifier.test(specifier),
    resolve: { conditionNames: ['@settee/source', 'node', 'import', 'default'] },
    tsconfig: false,
    checks: { ineffectiveDynamicImport: false, pluginTimings: false },
    plugins: [keepLocations],
  })
  const groups = mainFiles.map((file, index) => ({
    name: `main-${index}`,
    test: (path: string) => path.endsWith(file),
    priority: mainFiles.length - index,
  }))
  await build.write({
    dir,
    entryFileNames: '[name].mjs',
    chunkFileNames: '[name].mjs',
    codeSplitting: { groups },
    comments: false,
    keepNames: true,
  })
  return join(dir, 'settee.mjs')
}
