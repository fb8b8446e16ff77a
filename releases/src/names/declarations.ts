/** Follows imports and re-exports in TypeScript sources to the declarations behind a name. */
import { dirname, join } from 'node:path'
import {
  parseSync,
  type ExportNamedDeclaration,
  type ModuleExportName,
  type Node,
} from 'oxc-parser'

export interface Declaration {
  readonly file: string
  readonly node: Node
  /** It is exported with `export type`, so it is no value even if it declares a class. */
  readonly isTypeOnly?: boolean
}

type Exports = Map<string, readonly Declaration[]>

export class Declarations {
  readonly #entries: ReadonlyMap<string, string>
  readonly #read: (file: string) => string
  readonly #statements = new Map<string, readonly Node[]>()
  readonly #exports = new Map<string, Exports>()

  /** @param entries the source file of each entry point, by its import specifier. */
  constructor(entries: ReadonlyMap<string, string>, read: (file: string) => string) {
    this.#entries = entries
    this.#read = read
  }

  /** The declarations that `name` refers to inside `file`. */
  find(file: string, name: string): Declaration[] {
    return this.#statementsOf(file).flatMap((statement) => {
      if (statement.type !== 'ImportDeclaration') {
        const node =
          (statement.type === 'ExportNamedDeclaration' && statement.declaration) || statement
        return namesDeclaredBy(node).includes(name) ? [{ file, node }] : []
      }
      const specifier = statement.specifiers.find(({ local }) => local.name === name)
      if (specifier?.type !== 'ImportSpecifier') return []
      return this.#importedBy(file, statement.source.value).get(textOf(specifier.imported)) ?? []
    })
  }

  exportsOf(file: string): Exports {
    const known = this.#exports.get(file)
    if (known !== undefined) return known
    const exports: Exports = new Map()
    // Both steps come before any import is followed, because type imports may form a cycle.
    this.#exports.set(file, exports)
    const statements = this.#statementsOf(file)
    for (const statement of statements) {
      if (statement.type !== 'ExportNamedDeclaration' || !statement.declaration) continue
      for (const name of namesDeclaredBy(statement.declaration)) {
        exports.set(name, [...(exports.get(name) ?? []), { file, node: statement.declaration }])
      }
    }
    for (const node of statements) {
      if (node.type === 'ExportNamedDeclaration') this.#addSpecifiers(file, node, exports)
      if (node.type !== 'ExportAllDeclaration') continue
      const all: Exports = node.exported
        ? new Map([[textOf(node.exported), [{ file, node }]]])
        : this.#importedBy(file, node.source.value)
      for (const [name, found] of all) {
        if (!exports.has(name)) exports.set(name, markTypeOnly(found, node.exportKind === 'type'))
      }
    }
    return exports
  }

  #addSpecifiers(file: string, node: ExportNamedDeclaration, exports: Exports): void {
    for (const { local, exported, exportKind } of node.specifiers) {
      const found = node.source
        ? (this.#importedBy(file, node.source.value).get(textOf(local)) ?? [])
        : this.find(file, textOf(local))
      const isTypeOnly = node.exportKind === 'type' || exportKind === 'type'
      // Nothing is found for a name that comes from a third-party package.
      const declarations = found.length > 0 ? found : [{ file, node }]
      exports.set(textOf(exported), markTypeOnly(declarations, isTypeOnly))
    }
  }

  #importedBy(file: string, specifier: string): Exports {
    const isRelative = specifier.startsWith('.')
    const target = isRelative ? join(dirname(file), specifier) : this.#entries.get(specifier)
    return target === undefined ? new Map() : this.exportsOf(target)
  }

  #statementsOf(file: string): readonly Node[] {
    const statements = this.#statements.get(file) ?? parseSync(file, this.#read(file)).program.body
    this.#statements.set(file, statements)
    return statements
  }
}

function markTypeOnly(all: readonly Declaration[], isTypeOnly: boolean): readonly Declaration[] {
  return isTypeOnly ? all.map((declaration) => ({ ...declaration, isTypeOnly })) : all
}

function namesDeclaredBy(node: Node): string[] {
  if (node.type === 'VariableDeclaration') return node.declarations.flatMap(namesDeclaredBy)
  return 'id' in node && node.id?.type === 'Identifier' ? [node.id.name] : []
}

function textOf(name: ModuleExportName): string {
  return name.type === 'Identifier' ? name.name : name.value
}
