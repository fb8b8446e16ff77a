/** Changes what a module imports, and nothing else of its text. */
import { parseSync, Visitor, type Argument, type CallExpression } from 'oxc-parser'

/**
 * Covers `import`, `export … from`, `import()` as a value and as a type, `require()`,
 * `import.meta.resolve()` and `declare module`. Comments and other strings stay as they are.
 *
 * @param path decides the syntax: `.js`, `.ts` or `.d.ts`.
 */
export function rewriteSpecifiers(
  path: string,
  text: string,
  rewrite: (specifier: string) => string,
): string {
  const { program, errors } = parseSync(path, text)
  if (errors.length > 0) throw new Error(`${path} cannot be parsed: ${errors[0]!.message}`)
  const found: { start: number; end: number; specifier: string }[] = []
  const note = (node: Argument | null | undefined): void => {
    if (node?.type !== 'Literal' || typeof node.value !== 'string') return
    found.push({ start: node.start + 1, end: node.end - 1, specifier: node.value })
  }
  new Visitor({
    ImportDeclaration: ({ source }) => note(source),
    ExportAllDeclaration: ({ source }) => note(source),
    ExportNamedDeclaration: ({ source }) => note(source),
    ImportExpression: ({ source }) => note(source),
    TSImportType: ({ source }) => note(source),
    TSModuleDeclaration: ({ id }) => note(id.type === 'Literal' ? id : undefined),
    CallExpression: (call) => note(isResolvingCall(call) ? call.arguments[0] : undefined),
  }).visit(program)
  let result = text
  for (const { start, end, specifier } of found.toSorted((a, b) => b.start - a.start)) {
    result = result.slice(0, start) + rewrite(specifier) + result.slice(end)
  }
  return result
}

function isResolvingCall({ callee }: CallExpression): boolean {
  if (callee.type === 'Identifier') return callee.name === 'require'
  if (callee.type !== 'MemberExpression' || callee.object.type !== 'MetaProperty') return false
  return callee.property.type === 'Identifier' && callee.property.name === 'resolve'
}
