/** Loads released declarations and today's sources into one compiler, and pairs their exports. */
import { symlinkSync, writeFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { API, SymbolFlags, type Checker, type Symbol, type Type } from 'typescript/sync'
import { createTemporaryFolder, readJson } from '../releases.ts'
import { compilerOptions, entriesFile } from './emit.ts'

export interface ExportPair {
  /** The entry point and the export, such as `settee createApp`. */
  readonly name: string
  /** A class is listed with both meanings. */
  readonly meaning: 'value' | 'type'
  readonly released: Type
  readonly current: Type | undefined
}

export interface Program extends Disposable {
  readonly checker: Checker
  listExports(release: string): ExportPair[]
}

/**
 * @param root the checkout whose `node_modules` has today's packages and all third-party ones.
 * @param unpack puts what `emitDeclarations` has written for a release into an empty folder.
 */
export function openProgram(
  root: string,
  releases: readonly string[],
  unpack: (release: string, folder: string) => void,
): Program {
  using stack = new DisposableStack()
  const folder = stack.use(createTemporaryFolder()).path
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'), 'junction')
  const files: string[] = []
  const entriesOf = (release: string) => readJson<string[]>(join(folder, release, entriesFile))
  const releasedFile = (release: string) => join(folder, release, 'imports.mts')
  const currentFile = (release: string) => join(folder, `${release}.mts`)
  for (const release of releases) {
    mkdirSync(join(folder, release))
    unpack(release, join(folder, release))
    // The same imports find the release from its folder, and today's packages from the one above.
    for (const file of [releasedFile(release), currentFile(release)]) {
      writeFileSync(file, entriesOf(release).map(formatImport).join(''))
      files.push(file)
    }
  }
  const config = join(folder, 'tsconfig.json')
  writeFileSync(
    config,
    JSON.stringify({ compilerOptions: { ...compilerOptions, noEmit: true }, files }),
  )
  const api = stack.adopt(new API({ cwd: folder }), (opened) => opened.close())
  const { checker } = api.createSnapshot({ openProjects: [config] }).getConfiguredProject(config)!

  function listExports(release: string): ExportPair[] {
    const entries = entriesOf(release)
    const released = findModules(checker, releasedFile(release), entries)
    const current = findModules(checker, currentFile(release), entries)
    return entries.flatMap((entry, i) => {
      if (released[i] === undefined) throw new Error(`${release} has no declarations of "${entry}"`)
      return pairExports(checker, entry, released[i], current[i])
    })
  }

  const resources = stack.move()
  return { checker, listExports, [globalThis.Symbol.dispose]: () => resources.dispose() }
}

function formatImport(entry: string): string {
  return `import {} from '${entry}'\n`
}

function findModules(
  checker: Checker,
  file: string,
  entries: readonly string[],
): (Symbol | undefined)[] {
  let offset = 0
  const positions = entries.map((entry) => {
    const line = formatImport(entry)
    offset += line.length
    return offset - line.length + line.indexOf("'")
  })
  return checker.getSymbolAtPosition(file, positions)
}

function pairExports(
  checker: Checker,
  entry: string,
  released: Symbol,
  current: Symbol | undefined,
): ExportPair[] {
  const resolve = (symbol: Symbol): Symbol =>
    symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
  const present = new Map(
    (current ? checker.getExportsOfModule(current) : []).map((one) => [one.name, one]),
  )
  return checker.getExportsOfModule(released).flatMap((exported) => {
    const name = `${entry} ${exported.name}`
    const counterpart = present.get(exported.name)
    const [before, now] = [resolve(exported), counterpart && resolve(counterpart)]
    return (['value', 'type'] as const).flatMap((meaning) => {
      const type = findType(checker, before, meaning)
      if (type === undefined) return []
      return [{ name, meaning, released: type, current: now && findType(checker, now, meaning) }]
    })
  })
}

function findType(checker: Checker, symbol: Symbol, meaning: 'value' | 'type'): Type | undefined {
  if (meaning === 'value')
    return symbol.flags & SymbolFlags.Value ? checker.getTypeOfSymbol(symbol) : undefined
  return symbol.flags & SymbolFlags.Type ? checker.getDeclaredTypeOfSymbol(symbol) : undefined
}
