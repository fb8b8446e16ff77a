/**
 * Rejects the words that the project has replaced by standard terms, in file names and in the names
 * that code declares. `node scripts/tidy/retired-words.ts PATH...` checks only those paths.
 *
 * A declaration is exempt if its comment has the tag `@deprecated`, or the tag `@format` for a
 * name that is part of a stored or transmitted format. Files that only keep the names of earlier
 * releases are exempt as a whole.
 */
import { parseSync, visitorKeys, type Comment, type Node } from 'oxc-parser'
import { rootDirectory } from '../tool.ts'
import { codeFiles, openRepository, type Problem, type Repository } from './repository.ts'

/** Each pattern is matched against the lower-case words of a name, joined by spaces. */
const replacements: readonly (readonly [pattern: string, standardTerm: string])[] = [
  ['houses?', 'context'],
  ['doors?|doorman', 'listener, server or frontend'],
  ['needs?$', 'incident'],
  ['story|stories', 'timeline or scenario'],
  ['troubles?|troubled|handicap', 'problem, notReadyReason or cannotLeadReason'],
  ['(?<!health )(gates?|gated)', 'admission, circuit breaker, statement queue or latch'],
  // Alone, "part" is also the plain word for a piece of a message.
  ['(sidecar|application|app|process|gateway|runtime) parts?', 'module or component'],
  ['people|persons?', 'admin, operator or user'],
  ['tells?|teller|telling|told|says?|said|hears?|heard', 'notify, report, log, format or receive'],
  ['standings?|stands|stand ins?', 'status, leader proxy or fake'],
  ['sentences?', 'message or text'],
  ['witness|witnesses', 'commit watermark or checker'],
  [
    'desks?|crews?|deputy|deputies|fleets?|upkeep|boards?',
    'a name for the role, as WorkerRegistry',
  ],
  ['estates?|rigs?|scenes?', 'test cluster, fixture or scenario'],
  ['mends?|mended', 'fix or repair'],
  ['circles?', 'cycle or deadlock'],
]
const patterns = replacements.map(
  ([pattern, term]) => [new RegExp(`(?<=^| )(${pattern})(?= |$)`), term] as const,
)

/** Aliases, their tests, and the programs that also run on earlier releases. */
const exemptFiles = /^releases\/|\/(fixtures|compat)\/|\/(compat|deprecated)[\w.-]*\.tsx?$/

/** No file name and no declared name contains a retired word. */
export function checkRetiredWords(repository: Repository): Problem[] {
  const inPaths = repository.files
    .filter((path) => !exemptFiles.test(path))
    .flatMap((path) => path.split('/').flatMap((name) => judge(path, name.split('.')[0]!)))
  const inCode = codeFiles(repository)
    .filter((path) => !exemptFiles.test(path))
    .flatMap((path) =>
      [...findDeclaredNames(path, repository.read(path)!)].flatMap((name) => judge(path, name)),
    )
  return [...inPaths, ...inCode]
}

/** Most names occur many times. */
const findingsByName = new Map<string, readonly string[]>()

function judge(path: string, name: string): Problem[] {
  if (!findingsByName.has(name)) findingsByName.set(name, findRetiredWords(name))
  return findingsByName.get(name)!.map((finding) => `${path}: ${finding}`)
}

function findRetiredWords(name: string): string[] {
  const words = name
    .replaceAll(/([a-z0-9])([A-Z])/g, '$1 $2')
    .toLowerCase()
    .replaceAll(/[^a-z]+/g, ' ')
    .trim()
  return patterns.flatMap(([pattern, term]) => {
    const word = pattern.exec(words)?.[0]
    return word === undefined ? [] : `"${name}" has the word "${word}"; use ${term}`
  })
}

/** For each kind of node, the children that declare a name. */
const declaringKeys: Readonly<Record<string, readonly string[]>> = {
  VariableDeclarator: ['id'],
  FunctionDeclaration: ['id', 'params'],
  FunctionExpression: ['id', 'params'],
  ArrowFunctionExpression: ['params'],
  ClassDeclaration: ['id'],
  MethodDefinition: ['key'],
  PropertyDefinition: ['key'],
  TSInterfaceDeclaration: ['id'],
  TSTypeAliasDeclaration: ['id'],
  TSPropertySignature: ['key'],
  TSMethodSignature: ['key', 'params'],
  TSFunctionType: ['params'],
}

function findDeclaredNames(path: string, source: string): ReadonlySet<string> {
  const { program, comments } = parseSync(path, source)
  const exemptStarts = new Set(
    comments.filter(isExempting).map(({ end }) => skipSpace(source, end)),
  )
  const names = new Set<string>()
  const visit = (node: Node): void => {
    if (node.type !== 'Program' && exemptStarts.has(node.start)) return
    for (const child of childrenOf(node, declaringKeys[node.type])) {
      for (const name of namesIn(child)) names.add(name)
    }
    for (const child of childrenOf(node, visitorKeys[node.type])) visit(child)
  }
  visit(program)
  return names
}

/** The names in a binding. `{ name }` takes its name from elsewhere, so it declares no new one. */
function namesIn(node: Node): string[] {
  if (node.type === 'Identifier' || node.type === 'PrivateIdentifier') return [node.name]
  if (node.type === 'Property' && node.shorthand) return []
  const keys = ['properties', 'elements', 'value', 'argument']
  if (node.type === 'AssignmentPattern') return namesIn(node.left)
  return /Pattern$|^Property$|^RestElement$/.test(node.type)
    ? childrenOf(node, keys).flatMap(namesIn)
    : []
}

function childrenOf(node: Node, keys: readonly string[] = []): Node[] {
  const fields = node as unknown as Record<string, Node | (Node | null)[] | null | undefined>
  const children: Node[] = []
  for (const key of keys) {
    const field = fields[key]
    for (const child of Array.isArray(field) ? field : [field]) if (child) children.push(child)
  }
  return children
}

function isExempting({ value }: Comment): boolean {
  return /@(deprecated|format)\b/.test(value)
}

function skipSpace(source: string, offset: number): number {
  return offset + source.slice(offset, offset + 200).search(/\S|$/)
}

if (import.meta.main) {
  const all = openRepository(rootDirectory)
  const prefixes = process.argv.length > 2 ? process.argv.slice(2) : ['']
  const files = all.files.filter((path) => prefixes.some((prefix) => path.startsWith(prefix)))
  const problems = checkRetiredWords({ ...all, files })
  console.log([...problems, `${problems.length} names have a retired word`].join('\n'))
  process.exitCode = problems.length === 0 ? 0 : 1
}
