/** Reads the entry points, exports and error codes of a checkout from its sources. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { withoutInternalMembers } from '../../../scripts/api/internal-members.ts'
import { findEntryPoints, isInternal } from '../entry-points.ts'
import { listPackageFolders } from '../packages.ts'
import { Declarations, type Declaration } from './declarations.ts'
import { membersOf } from './members.ts'
import type { Names } from './names.ts'

const errorCode = /(?<=^ +)SETTEE_\w+(?=: \{)/gm

export function readExports(root: string): Names {
  const files = new Map(findEntryPoints(root).map(({ entry, file }) => [entry, file]))
  const declarations = new Declarations(files, (file) =>
    withoutInternalMembers(readFileSync(file, 'utf8')),
  )
  const entries = [...files.keys()].filter((entry) => !isInternal(entry))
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

function readErrorCodes(root: string): string[] {
  return listPackageFolders(root).flatMap((folder) =>
    globSync('src/**/*.ts', { cwd: folder })
      .filter((path) => !/\.test\.ts$|[/\\]test-/.test(path))
      .flatMap((path) => readFileSync(join(folder, path), 'utf8').match(errorCode) ?? []),
  )
}
