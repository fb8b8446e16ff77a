/** What the tidy rules read from a TypeScript file: its imports, and its code without comments. */
import { parseSync, Visitor, type Span } from 'oxc-parser'
import type { Repository } from './repository.ts'

export interface Import {
  readonly specifier: string
  /** True for `import type` and `export type`, which vanish before the code runs. */
  readonly isTypeOnly: boolean
}

export interface SourceText {
  /** Every static and dynamic import, and every re-export. */
  readonly imports: readonly Import[]
  /** The source with spaces in place of comments, regular expressions and the text of templates. */
  readonly codeAndStrings: string
  /** The same, with spaces in place of strings too. */
  readonly code: string
}

/** By the text, because a dozen rules read each file. */
const parsed = new Map<string, SourceText>()

export function parseSource(repository: Repository, path: string): SourceText {
  const source = repository.read(path) ?? ''
  if (!parsed.has(source)) parsed.set(source, parse(path, source))
  return parsed.get(source)!
}

function parse(path: string, source: string): SourceText {
  const { program, comments } = parseSync(path, source)
  const imports: Import[] = []
  const strings: Span[] = []
  const prose: Span[] = [...comments]
  const add = (specifier: unknown, isTypeOnly: boolean): void => {
    if (typeof specifier === 'string') imports.push({ specifier, isTypeOnly })
  }
  new Visitor({
    ImportDeclaration: (node) => add(node.source.value, node.importKind === 'type'),
    ExportAllDeclaration: (node) => add(node.source.value, node.exportKind === 'type'),
    ExportNamedDeclaration: (node) => add(node.source?.value, node.exportKind === 'type'),
    ImportExpression: (node) => add('value' in node.source && node.source.value, false),
    TSImportType: (node) => add(node.source.value, true),
    TemplateElement: (node) => prose.push(node),
    JSXText: (node) => strings.push(node),
    Literal(node) {
      if ('regex' in node) prose.push(node)
      else if (typeof node.value === 'string') strings.push(node)
    },
  }).visit(program)
  const codeAndStrings = blank(source, prose)
  return { imports, codeAndStrings, code: blank(codeAndStrings, strings) }
}

function blank(source: string, spans: readonly Span[]): string {
  let text = ''
  for (const { start, end } of spans.toSorted((a, b) => a.start - b.start)) {
    text += source.slice(text.length, start) + source.slice(start, end).replaceAll(/[^\n]/g, ' ')
  }
  return text + source.slice(text.length)
}

/**
 * Returns `@scope/name` for `@scope/name/entry`; undefined for relative paths and Node's modules.
 */
export function packageOf(specifier: string): string | undefined {
  if (/^(\.|\/|node:|virtual:)/.test(specifier)) return undefined
  const [scope, name] = specifier.split('/')
  return scope!.startsWith('@') ? `${scope}/${name}` : scope
}
