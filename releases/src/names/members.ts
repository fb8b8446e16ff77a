/** Lists the members of an interface, a class or an object type, with those that it inherits. */
import type { ClassElement, Node, TSSignature, TSType } from 'oxc-parser'
import type { Declaration, Declarations } from './declarations.ts'

/** Ends the search in a type that refers to itself. */
const maxDepth = 8

export function membersOf(all: Declarations, { file, node }: Declaration, depth = 0): string[] {
  if (depth > maxDepth) return []
  const ofNode = (inner?: Node): string[] =>
    inner === undefined ? [] : membersOf(all, { file, node: inner }, depth + 1)

  function ofReference(id: Node | null, [first, second]: readonly TSType[] = []): string[] {
    if (id?.type !== 'Identifier') return []
    if (['Readonly', 'Partial', 'Required'].includes(id.name)) return ofNode(first)
    if (id.name === 'Pick') return ofNode(first).filter((key) => literalsOf(second).includes(key))
    if (id.name === 'Omit') return ofNode(first).filter((key) => !literalsOf(second).includes(key))
    return all.find(file, id.name).flatMap((found) => membersOf(all, found, depth + 1))
  }

  switch (node.type) {
    case 'TSInterfaceDeclaration':
      return [...publicKeysOf(node.body.body), ...node.extends.flatMap(ofNode)]
    case 'TSInterfaceHeritage':
      return ofReference(node.expression, node.typeArguments?.params)
    case 'ClassDeclaration':
      return [...publicKeysOf(node.body.body), ...ofReference(node.superClass)]
    case 'TSTypeAliasDeclaration':
      return ofNode(node.typeAnnotation)
    case 'TSTypeLiteral':
      return publicKeysOf(node.members)
    case 'TSIntersectionType':
    case 'TSUnionType':
      return node.types.flatMap(ofNode)
    case 'TSTypeReference':
      return ofReference(node.typeName, node.typeArguments?.params)
    default:
      return []
  }
}

function publicKeysOf(members: readonly (ClassElement | TSSignature)[]): string[] {
  return members.flatMap((member) => {
    if (!('key' in member) || member.computed || member.accessibility === 'private') return []
    if ('kind' in member && member.kind === 'constructor') return []
    if (member.key.type === 'Identifier') return [member.key.name]
    return literalsOf(member.key)
  })
}

function literalsOf(node: Node | undefined): string[] {
  if (node?.type === 'TSUnionType') return node.types.flatMap(literalsOf)
  if (node?.type === 'TSLiteralType') return literalsOf(node.literal)
  return node?.type === 'Literal' ? [String(node.value)] : []
}
