/**
 * Finds the files of the drivers and query builders that a process uses, in every installed copy,
 * and passes their exports to a hook. The cache of `require` lists CommonJS files. Nothing lists ES
 * modules, so they are looked up from the application's files; loading one again returns the
 * instance that the application has.
 */
import { subscribe } from 'node:diagnostics_channel'
import { existsSync, realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, isAbsolute, join, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { messageOf, processLogger } from '@settee/kit/internal'

export interface LibraryFile {
  /** The package and the path in it. */
  readonly path: string
  /** Whether it is an ES module in the releases that have no CommonJS file of this name. */
  readonly isModule?: boolean
  /** A CommonJS file that it imports. If set, it is large, and is loaded only after that file. */
  readonly loadsAfter?: string
  // oxlint-disable-next-line typescript/no-explicit-any -- each hook names the type of its library
  hook(exports: any): void
}

const require = createRequire(process.execPath)
const inPackages = `${sep}node_modules${sep}`

export class LibraryFinder {
  readonly #files: ReadonlyMap<string, LibraryFile>
  readonly #seenFiles = new Set<string>()
  readonly #seenFolders = new Set<string>()
  /** The ES modules that are installed, and have yet to be loaded. */
  readonly #candidates = new Map<string, LibraryFile>()
  readonly #loading = new Map<string, LibraryFile>()
  /** The paths of `loadsAfter` that have not been loaded. */
  readonly #awaitedPaths: Set<string>

  constructor(files: readonly LibraryFile[]) {
    this.#files = new Map(files.map((file) => [file.path, file]))
    this.#awaitedPaths = new Set(files.flatMap(({ loadsAfter }) => loadsAfter ?? []))
    for (const file of [process.argv[1], join(process.cwd(), '.js'), import.meta.filename])
      this.#addFoldersAbove(file)
    const paths = [...this.#files.keys(), ...this.#awaitedPaths]
    const names = new Set(paths.map((path) => path.split('/')[0]))
    // These events may come from a library that is being evaluated. V8 aborts the process if
    // `require` then evaluates a module that shares a dependency with it.
    const loadModulesLater = (): void => queueMicrotask(() => this.#loadModules())
    subscribe('tracing:module.require:end', (message) => {
      const { id, parentFilename } = message as { id: string; parentFilename?: string | null }
      if (isApplicationFile(parentFilename)) this.#loadModules()
      if (!names.has(pathInPackages(id).split('/')[0])) return
      this.#examineCache()
      loadModulesLater()
    })
    subscribe('tracing:module.import:start', (message) => {
      const { parentURL } = message as { readonly parentURL?: string }
      if (this.#addFoldersAbove(parentURL)) loadModulesLater()
    })
    subscribe('tracing:module.import:asyncStart', () => this.#loadModules())
  }

  /** @param origins files of the application, from which libraries may be imported. */
  scan(origins: readonly string[]): void {
    for (const origin of origins) this.#addFoldersAbove(origin)
    this.#examineCache()
    this.#loadModules()
  }

  #examineCache(): void {
    for (const file in require.cache) if (!this.#seenFiles.has(file)) this.#examine(file)
  }

  #examine(file: string): void {
    const path = pathInPackages(file)
    const library = this.#files.get(path)
    const module = require.cache[file]
    if ((library !== undefined || this.#awaitedPaths.has(path)) && module?.loaded !== true) return
    this.#seenFiles.add(file)
    if (this.#awaitedPaths.delete(path) || library !== undefined) this.#addFoldersAbove(file)
    if (library !== undefined) runHook(library, module!.exports)
  }

  /** @returns whether a folder was new. */
  #addFoldersAbove(origin: string | undefined): boolean {
    const file = origin?.startsWith('file:') ? fileURLToPath(origin) : origin
    if (file === undefined || !isAbsolute(file)) return false
    const count = this.#seenFolders.size
    for (let folder = dirname(file); !this.#seenFolders.has(folder); folder = dirname(folder)) {
      this.#seenFolders.add(folder)
      if (!existsSync(join(folder, 'node_modules'))) continue
      for (const library of this.#files.values()) {
        const candidate = join(folder, 'node_modules', library.path)
        if (library.isModule && existsSync(candidate))
          this.#candidates.set(realpathSync(candidate), library)
      }
    }
    return this.#seenFolders.size > count
  }

  #loadModules(): void {
    for (const [file, library] of this.#candidates) {
      if (this.#awaitedPaths.has(library.loadsAfter ?? '')) continue
      this.#candidates.delete(file)
      if (!this.#seenFiles.has(file) && !tryHook(library, file)) this.#importLater(library, file)
      this.#seenFiles.add(file)
    }
    for (const [file, library] of this.#loading)
      if (tryHook(library, file)) this.#loading.delete(file)
  }

  /** The module is hooked when this `import` ends, or at an earlier scan. */
  #importLater(library: LibraryFile, file: string): void {
    this.#loading.set(file, library)
    void import(pathToFileURL(file).href)
      .then(
        (exports) => this.#loading.has(file) && runHook(library, exports),
        (error: unknown) => warn(library, error),
      )
      .finally(() => this.#loading.delete(file))
  }
}

/** @returns false if `require` refuses the module, as it does while an `import` is loading it. */
function tryHook(library: LibraryFile, file: string): boolean {
  try {
    runHook(library, require(file))
    return true
  } catch {
    return false
  }
}

/** A library cannot be in the middle of its evaluation while such a file runs. */
function isApplicationFile(file: string | null | undefined): boolean {
  return typeof file === 'string' && file !== process.execPath && !file.includes(inPackages)
}

/** Turns `/app/node_modules/pg/lib/client.js` into `pg/lib/client.js`. */
function pathInPackages(file: string): string {
  const index = file.lastIndexOf(inPackages)
  return index === -1 ? file : file.slice(index + inPackages.length).replaceAll(sep, '/')
}

/** A release with other internals must not stop a program that may never use it in a transaction. */
function runHook(library: LibraryFile, exports: unknown): void {
  try {
    library.hook(exports)
  } catch (error) {
    warn(library, error)
  }
}

function warn({ path }: LibraryFile, error: unknown): void {
  processLogger.component('tx').warn(`the writes of ${path} cannot be checked: ${messageOf(error)}`)
}
