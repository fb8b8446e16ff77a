/** Reads a text with any number of JSON or YAML documents, such as the output of a generator. */
import type * as Jsonc from 'jsonc-parser'
import type { DataFile } from './data.ts'
import { parseJsonSource } from './json.ts'
import { isFields } from './literal.ts'
import { loadParser, Source, type Fields } from './source.ts'
import { parseYamlDocuments } from './yaml.ts'

/**
 * YAML documents are separated by `---`. JSON objects follow each other, or are in a list.
 *
 * @param origin names the text in an error.
 * @throws SETTEE_CONFIG_BAD_FILE with line and cause.
 */
export function parseDocuments(text: string, origin: string): readonly DataFile[] {
  const source = new Source(text, origin)
  const isJson = /^\s*[{[/]/.test(source.text) && !/^---/m.test(source.text)
  const documents = isJson ? parseJsonDocuments(source) : parseCompleteYaml(source)
  const positionOf: DataFile['positionOf'] = (fields, key) => source.positionOf(fields, key)
  return documents.map((fields) => ({ fields, positionOf }))
}

/** YAML that is cut off is usually still valid, as when `count: 1000` becomes `count: 10`. */
function parseCompleteYaml(source: Source): readonly Fields[] {
  const lastLine = source.text.slice(source.text.lastIndexOf('\n') + 1)
  if (!['', '...', '}'].includes(lastLine.trimEnd())) {
    source.refuse(
      source.text.length,
      'the YAML ends in the middle of a line, so it may be cut off; if it is complete, add a line break',
    )
  }
  return parseYamlDocuments(source)
}

function parseJsonDocuments(source: Source): readonly Fields[] {
  const starts = findJsonStarts(source.text)
  return starts.flatMap((start, index) => {
    const value = parseJsonSource(source, start, starts[index + 1])
    const documents: unknown[] = Array.isArray(value) ? value : [value]
    return documents.map((one) =>
      isFields(one) ? one : source.refuse(start, 'a document must be a JSON object'),
    )
  })
}

/** The offset of each outermost value. */
function findJsonStarts(text: string): readonly number[] {
  const scanner = (loadParser('jsonc-parser') as typeof Jsonc).createScanner(text, true)
  const starts: number[] = []
  let depth = 0
  for (scanner.scan(); scanner.getTokenOffset() < text.length; scanner.scan()) {
    const offset = scanner.getTokenOffset()
    if (depth === 0) starts.push(offset)
    if ('{['.includes(text[offset]!)) depth++
    if ('}]'.includes(text[offset]!)) depth--
  }
  return starts
}
