/** Reads the entry points, exports and error codes of a checkout from its sources. */
import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readJson } from '../releases.ts'
import { Declarations, type Declaration } from './declarations.ts'
import { membersOf } from './members.ts'
import type { Names } from './names.ts'

interface Manifest {
  readonly name: string
  readonly private?: boolean
  readonly exports?: Readonly<Record<string, string | Readonly<Record<string, string>>>>
}

/** Only Settee's own packages import these entry points, and all of them have the same version. */
const internalEntry = /\/internal(\/|$)/

export function readExports(root: string): Names {
  const files = findEntryFiles(root)
  const declarations = new Declarations(files)
  const entries = [...files.keys()].filter((entry) => !internalEntry.test(entry))
  const [values, types, members]: [string[], string[], string[]] = [[], [], []]
  for (const entry of entries) {
    for (const [name, found] of declarations.exportsOf(files.get(entry)!)) {
      if (found.some(isValue)) values.push(`${entry} ${name}`)
      else types.push(`${entry} ${name}`)
      const keys = found.flatMap((declaration) => membersOf(declarations, declaration))
      members.push(...keys.map((key) => `${entry} ${name}.${key}`))
    }
  }
  return { entries, values, types, members, errorCodes: readErrorCodes(root) }
}

function isValue({ node, isTypeOnly }: Declaration): boolean {
  return !isTypeOnly && !['TSInterfaceDeclaration', 'TSTypeAliasDeclaration'].includes(node.type)
}

/** The source file of each entry point, by its import specifier. */
function findEntryFiles(root: string): Map<string, string> {
  const files = new Map<string, string>()
  for (const path of globSync('packages/*/package.json', { cwd: root })) {
    const manifest = readJson<Manifest>(join(root, path))
    if (manifest.private === true) continue
    for (const [subpath, target] of Object.entries(manifest.exports ?? {})) {
      const file =
        typeof target === 'string' ? target : (target['@settee/source'] ?? target['default']!)
      files.set(manifest.name + subpath.slice(1), join(root, dirname(path), file))
    }
  }
  return files
}

function readErrorCodes(root: string): string[] {
  return globSync('packages/*/src/**/*.ts', { cwd: root })
    .filter((path) => !/\.test\.ts$|[/\\]test-/.test(path))
    .flatMap(
      (path) => readFileSync(join(root, path), 'utf8').match(/(?<=^ +)SETTEE_\w+(?=: \{)/gm) ?? [],
    )
}
