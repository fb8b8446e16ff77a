/** Prints a declaration as users see it: with its types and comments, but without its code. */
import { join } from 'node:path'
import type {
  Class,
  Function as FunctionNode,
  Node,
  TSInterfaceDeclaration,
  TSTypeAliasDeclaration,
  VariableDeclaration,
} from 'oxc-parser'
import { isPropertySignatureDeclaration } from 'typescript/ast/is'
import { API, type Checker } from 'typescript/sync'
import type { Declaration } from '../../../../releases/src/names/declarations.ts'
import { withoutInternalMembers } from '../../../../scripts/api/internal-members.ts'
import type { Repository } from '../../../../scripts/tidy/repository.ts'
import { rootDirectory } from '../pages.ts'

export interface SignaturePrinter extends Disposable {
  /** Prints all declarations of one export under its exported name. */
  print(name: string, declarations: readonly Declaration[]): string
}

/** The compiler's flag `NoTruncation`, without which it cuts a long type at any character. */
const noTruncation = 1
/** The members of a longer inferred type are left out. */
const maxTypeLength = 100

/** @param documented the names that have a section in the reference. */
export function createSignaturePrinter(
  repository: Repository,
  documented: ReadonlySet<string>,
): SignaturePrinter {
  const compiler = new API({ cwd: rootDirectory })
  const config = join(rootDirectory, 'tsconfig.check.json')
  const { checker } = compiler
    .createSnapshot({ openProjects: [config] })
    .getConfiguredProject(config)!

  function printConstant(name: string, file: string, node: VariableDeclaration): string {
    const { id, init } = node.declarations[0]!
    const annotation = id.typeAnnotation as Node | null | undefined
    if (annotation) return `const ${name}${textOf(file, annotation)}`
    // The page of error codes has the content of these tables.
    if (name.endsWith('Errors')) return `const ${name}: Readonly<Record<string, ErrorSpec>>`
    if (init?.type === 'TSAsExpression' && textOf(file, init).endsWith('as const')) {
      return `const ${name} = ${textOf(file, init)}`
    }
    const type = checker.getTypeAtPosition(join(rootDirectory, file), id.start)!
    const text = checker.typeToString(type, undefined, noTruncation)
    return `const ${name}: ${text.length > maxTypeLength ? text.replace(/\{.*\}/, '{ … }') : text}`
  }

  /** Lists the members that `Omit` or `Pick` selects, because their interface may have no page. */
  function printAlias(name: string, file: string, node: TSTypeAliasDeclaration): string {
    const { id, typeAnnotation } = node
    const isSelection =
      typeAnnotation.type === 'TSTypeReference' &&
      /^(Omit|Pick)<\s*\w+,/.test(textOf(file, typeAnnotation))
    const members = isSelection ? printMembers(checker, file, id) : undefined
    return members === undefined
      ? rename(textOf(file, node), node, name)
      : `type ${name} = ${members}`
  }

  /** Lists the inherited options too, if their interface has no page. */
  function printInterface(file: string, node: TSInterfaceDeclaration): string {
    const text = textOf(file, node)
    const [, head, base] = /^(.*) extends (\w+Options) \{/.exec(text) ?? []
    const members = base && !documented.has(base) && printMembers(checker, file, node.id)
    return members ? `${head} ${members}` : text
  }

  function textOf(file: string, { start, end }: Node): string {
    return repository.read(file)!.slice(start, end)
  }

  function printDeclaration(name: string, { file, node }: Declaration): string {
    const source = repository.read(file)!
    switch (node.type) {
      case 'VariableDeclaration':
        return printConstant(name, file, node)
      case 'FunctionDeclaration':
        return rename(printHead(source, node.start, node), node, name).replace(/^async /, '')
      case 'ClassDeclaration':
        return rename(printClass(source, node), node, name)
      case 'TSTypeAliasDeclaration':
        return printAlias(name, file, node)
      case 'TSInterfaceDeclaration':
        return rename(printInterface(file, node), node, name)
      default:
        return rename(textOf(file, node), node, name)
    }
  }

  return {
    print(name, declarations) {
      const hasOverloads = declarations.some(({ node }) => node.type === 'TSDeclareFunction')
      return declarations
        .filter(({ node }) => !hasOverloads || node.type !== 'FunctionDeclaration')
        .filter(({ node, isTypeOnly }) => !isTypeOnly || node.type !== 'VariableDeclaration')
        .map((declaration) => withoutInternalMembers(printDeclaration(name, declaration)))
        .join('\n')
    },
    [Symbol.dispose]: () => compiler.close(),
  }
}

/** Returns undefined for a type that is inferred from a schema, because its members are code. */
function printMembers(checker: Checker, file: string, id: Node): string | undefined {
  const type = checker.getTypeAtPosition(join(rootDirectory, file), id.start)!
  const members = checker
    .getPropertiesOfType(type)
    .map(({ declarations }) => declarations[0]!.resolve()!)
  if (!members.every(isPropertySignatureDeclaration)) return undefined
  const texts = members.map((member) => member.getSourceFile().text.slice(member.pos, member.end))
  return `{${texts.join('')}\n}`
}

/** An entry point may export a declaration under another name. */
function rename(text: string, node: Node, name: string): string {
  const declared = 'id' in node && node.id?.type === 'Identifier' ? node.id.name : name
  return text.replace(new RegExp(`(?<= )${declared}\\b`), name)
}

function printHead(source: string, start: number, { params, body, end }: FunctionNode): string {
  let head = ''
  let position = start
  for (const parameter of params) {
    const pattern = parameter.type === 'AssignmentPattern' ? parameter.left : parameter
    const annotation = pattern.type === 'ObjectPattern' && (pattern.typeAnnotation as Node | null)
    if (!annotation) continue
    head += source.slice(position, pattern.start)
    head += parameterNameOf(source.slice(annotation.start, annotation.end))
    position = annotation.start
  }
  head += source.slice(position, body?.start ?? end).trimEnd()
  return withoutLocalNamespaces(head, source)
}

/** Types whose last word is not the usual name of their values, or is a keyword. */
const parameterNames: Readonly<Record<string, string>> = {
  AppContext: 'ctx',
  ChainExport: 'chain',
  TransactionHost: 'tx',
}

/** Names a destructured parameter after the last word of its type. */
function parameterNameOf(annotation: string): string {
  const type = /^: (?:(?:Omit|Partial|Pick)<)*(\w+)/.exec(annotation)?.[1] ?? 'Options'
  return parameterNames[type] ?? type.replace(/^.*(?=[A-Z])/, '').toLowerCase()
}

/** A type that the file reaches through `import * as NAME` of another file has no prefix for users. */
function withoutLocalNamespaces(text: string, source: string): string {
  const imports = source.matchAll(/^import (?:type )?\* as (\w+) from '\./gm)
  const names = new Set([...imports].map(([, name]) => name))
  return text.replaceAll(/\b(\w+)\.(?=[A-Z])/g, (prefix, name: string) =>
    names.has(name) ? '' : prefix,
  )
}

function printClass(source: string, { start, body }: Class): string {
  const lines = [source.slice(start, body.start + 1)]
  let previousEnd = body.start + 1
  for (const member of body.body) {
    const comment = /^ *\/\*\*[^]*\*\/\n/m.exec(source.slice(previousEnd, member.start))?.[0] ?? ''
    previousEnd = member.end
    if (!('key' in member) || member.key.type === 'PrivateIdentifier') continue
    if (member.accessibility === 'private') continue
    const text =
      member.value?.type === 'FunctionExpression'
        ? printHead(source, member.start, member.value)
        : printField(source, member)
    lines.push(`${comment}  ${text.replace(/^async /, '')}`)
  }
  return [...lines, '}'].join('\n')
}

/** Keeps a literal initial value only where it stands for the type. */
function printField(source: string, member: Node & { readonly value: Node | null }): string {
  const annotation = 'typeAnnotation' in member ? member.typeAnnotation : undefined
  return source.slice(member.start, annotation?.end ?? member.end)
}
