/** Formats message bodies for display, with every value exactly as it was sent. */
import type { MessageView } from '../src/api.ts'

const maxDepth = 16

export function formatBody({ body, encoding }: Pick<MessageView, 'body' | 'encoding'>): string {
  if (encoding === 'text') return indentJson(body)
  return (body.match(/.{1,32}/g) ?? []).map((line) => line.match(/.{1,4}/g)!.join(' ')).join('\n')
}

/**
 * Indents token by token, because parsing and serializing the JSON would round long numbers, such
 * as ids or amounts.
 */
function indentJson(text: string): string {
  try {
    JSON.parse(text)
  } catch {
    return text
  }
  let depth = 0
  const newLine = (): string => (depth > maxDepth ? '' : `\n${'  '.repeat(depth)}`)
  return text.replaceAll(/"(?:[^"\\]|\\.)*"|\{\}|\[\]|[{}[\],:]|\s+/g, (token) => {
    if (token === ':') return ': '
    if (token === '{' || token === '[') depth++
    if (token === '{' || token === '[' || token === ',') return token + newLine()
    if (token !== '}' && token !== ']') return token.trim()
    depth--
    return newLine() + token
  })
}
