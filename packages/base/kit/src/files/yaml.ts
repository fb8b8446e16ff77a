/**
 * YAML 1.2 with merge keys, parsed by the package `yaml`. The values are built here from its syntax
 * tree, so that numbers keep their spelling and aliases have a limit.
 */
import type * as Yaml from 'yaml'
import { isFields, preserveSpelling } from './literal.ts'
import { loadParser, type Fields, type Source } from './source.ts'

/** The maximum number of values and characters that the aliases of a file may add to it. */
const maxAliasSize = 1_000_000
/** Besides the open collections, the parser's stack holds the document and a scalar. */
const stackMargin = 2

/** Text copied from a web page often contains such spaces, and YAML treats them as letters. */
const unicodeSpaceMessage = 'there is a no-break or full-width space where YAML needs a plain space'
const unknownTagMessage = 'a tag is unknown; put a text that begins with ! in quotes'

const options = {
  schema: 'core',
  resolveKnownTags: false,
  // The parser's own check for duplicate keys is disabled, because it takes quadratic time and
  // treats `1.1` and `1.10` as the same key.
  uniqueKeys: false,
} as const

/** @returns undefined for a text that has only whitespace and comments. */
export function parseYamlSource(source: Source): unknown {
  const yaml = loadParser('yaml') as typeof Yaml
  const [firstDocument, secondDocument] = compose(yaml, source)
  if (secondDocument !== undefined) {
    source.refuse(
      secondDocument.range[0],
      'a second YAML document begins; put each into its own file',
    )
  }
  return firstDocument === undefined
    ? undefined
    : new ValueBuilder(yaml, source).build(firstDocument.contents, 1)
}

/** Returns the mapping of each document that is not empty. */
export function parseYamlDocuments(source: Source): readonly Fields[] {
  const yaml = loadParser('yaml') as typeof Yaml
  const builder = new ValueBuilder(yaml, source)
  return compose(yaml, source).map(({ contents }) => {
    const value = builder.build(contents, 1)
    if (isFields(value)) return value
    return source.refuse(contents!.range[0], 'a document must be a mapping, such as key: value')
  })
}

/** Returns the documents that are not empty. */
function compose(yaml: typeof Yaml, source: Source): readonly Yaml.Document.Parsed[] {
  const documents = [...new yaml.Composer(options).compose(tokenize(yaml, source), true)]
  for (const { errors, warnings } of documents) {
    const problem = errors[0] ?? warnings[0]
    if (problem === undefined) continue
    const [offset] = problem.pos
    const hasUnicodeSpace = /^.*:[\u00a0\u3000]/.test(source.text.slice(offset))
    source.refuse(
      offset,
      hasUnicodeSpace
        ? unicodeSpaceMessage
        : `this is not valid YAML: ${formatParserError(problem)}`,
    )
  }
  return documents.filter(
    ({ contents }) => contents !== null && !(yaml.isScalar(contents) && contents.value === null),
  )
}

/** Stops at the limit of nesting, before the recursive composer could overflow the stack. */
function* tokenize(yaml: typeof Yaml, source: Source): Generator<Yaml.CST.Token> {
  const parser = new yaml.Parser()
  let isScalar = false
  for (const lexeme of new yaml.Lexer().lex(source.text)) {
    // YAML reads `! name` as `name`, which would turn a denial in an access rule into a permission.
    if (lexeme === '!' && !isScalar && !marksQuotedValue(source.text, parser.offset))
      source.refuse(parser.offset, unknownTagMessage)
    isScalar = lexeme === yaml.CST.SCALAR
    yield* parser.next(lexeme)
    source.checkDepth(parser.stack.length - stackMargin, parser.offset)
  }
  yield* parser.end()
}

/** Some programs write `key: ! 'text'`, where the `!` has no effect. Denials are items of lists. */
function marksQuotedValue(text: string, offset: number): boolean {
  return /^: ! ['"]/.test(text.slice(Math.max(offset - 2, 0), offset + 3))
}

/** Removes the source text that some parser messages quote, because that text may be a password. */
function formatParserError({ code, message }: Yaml.YAMLError): string {
  if (code === 'TAG_RESOLVE_FAILED') return unknownTagMessage
  if (code === 'UNEXPECTED_TOKEN' && message.endsWith('at node end'))
    return 'a value continues after its end; put a text that begins with a bracket or a quote in quotes'
  return message.replace(/: .*/s, '')
}

interface Anchor {
  readonly value: unknown
  readonly size: number
  /** The nesting depth of collections within the value. */
  readonly height: number
}

class ValueBuilder {
  readonly #yaml: typeof Yaml
  readonly #source: Source
  readonly #anchors = new Map<string, Anchor>()
  /** The number of values and characters built so far, with aliases expanded. */
  #size = 0
  #aliasSize = 0
  #anchorCount = 0
  /** The deepest level inside the node that is being built. */
  #maxDepth = 0

  constructor(yaml: typeof Yaml, source: Source) {
    this.#yaml = yaml
    this.#source = source
  }

  /** @param depth the level that the node has if it is a collection. */
  build(node: Yaml.ParsedNode | null, depth: number): unknown {
    if (node === null) return null
    if (this.#yaml.isAlias(node)) return this.#expand(node.source, node.range[0], depth)
    const { anchor } = node
    const [sizeBefore, maxDepthBefore] = [this.#size++, this.#maxDepth]
    // An alias inside the node must not find an earlier anchor of the same name.
    if (anchor !== undefined) this.#anchors.delete(anchor)
    this.#maxDepth = depth - 1
    const value = this.#buildContent(node, depth)
    const height = this.#maxDepth - depth + 1
    if (anchor !== undefined) {
      this.#anchorCount++
      this.#anchors.set(anchor, { value, size: this.#size - sizeBefore, height })
    }
    this.#maxDepth = Math.max(this.#maxDepth, maxDepthBefore)
    return value
  }

  #buildContent(node: Exclude<Yaml.ParsedNode, Yaml.Alias>, depth: number): unknown {
    if (this.#yaml.isScalar(node)) {
      this.#size += node.source.length
      return preserveSpelling(node.value, node.source, this.#source, node.range[0])
    }
    this.#recordDepth(depth, node.range[0])
    if (this.#yaml.isMap(node)) return this.#buildFields(node, depth)
    return node.items.map((item) => this.build(item, depth + 1))
  }

  /** Below a key, YAML reads a line `name:` with such a space after the colon as text. */
  #refuseUnspacedKey(key: Yaml.ParsedNode, value: Yaml.ParsedNode | null): void {
    if (!this.#yaml.isScalar(value) || value.type !== 'PLAIN') return
    const [start] = value.range
    const isBelowKey = /[\r\n]/.test(this.#source.text.slice(key.range[1], start))
    if (isBelowKey && /^[\w.-]+:[\u00a0\u3000]/.test(value.source))
      this.#source.refuse(start, unicodeSpaceMessage)
  }

  #buildFields(node: Yaml.YAMLMap.Parsed, depth: number): Fields {
    const fields: Fields = {}
    const anchorFields: Fields = {}
    const merges: { value: unknown; offset: number }[] = []
    for (const { key, value } of node.items) {
      const [offset] = key.range
      if (!this.#yaml.isScalar(key)) {
        this.#source.refuse(offset, 'a key must be plain text; is a {{ template }} not filled in?')
      }
      if (key.type === 'PLAIN' && /^\s/.test(key.source))
        this.#source.refuse(offset, unicodeSpaceMessage)
      this.#refuseUnspacedKey(key, value)
      this.build(key, depth + 1)
      const anchorCount = this.#anchorCount
      const fieldValue = this.build(value, depth + 1)
      const holdsAnchors = this.#anchorCount > anchorCount || fieldValue === null
      if (depth === 1 && key.type === 'PLAIN' && key.source.startsWith('x-') && holdsAnchors) {
        this.#source.addField(anchorFields, key.source, fieldValue, offset)
        continue
      }
      if (key.source === '<<' && key.type === 'PLAIN') merges.push({ value: fieldValue, offset })
      else this.#source.addField(fields, key.source, fieldValue, offset)
    }
    Object.assign(this.#source.anchorFields, anchorFields)
    if (merges.length > 1) this.#source.refuse(merges[1]!.offset, '<< is given twice; use a list')
    for (const { value, offset } of merges) this.#merge(fields, value, offset)
    return fields
  }

  /**
   * The mapping's own keys override merged keys, and an earlier merged mapping overrides a later
   * one.
   */
  #merge(fields: Fields, merged: unknown, offset: number): void {
    for (const mapping of Array.isArray(merged) ? merged : [merged]) {
      if (!isFields(mapping)) this.#source.refuse(offset, '<< takes a mapping or a list of them')
      for (const [key, value] of Object.entries(mapping)) {
        if (!Object.hasOwn(fields, key)) this.#source.addField(fields, key, value, offset)
      }
    }
  }

  #expand(name: string, offset: number, depth: number): unknown {
    const anchor = this.#anchors.get(name)
    if (anchor === undefined) {
      const problem = 'an alias needs a complete anchor before it; put a text with * in quotes'
      this.#source.refuse(offset, problem)
    }
    this.#size += anchor.size
    this.#aliasSize += anchor.size
    if (this.#aliasSize > maxAliasSize) {
      this.#source.refuse(offset, `aliases add more than ${maxAliasSize} values and characters`)
    }
    this.#recordDepth(depth - 1 + anchor.height, offset)
    return anchor.value
  }

  #recordDepth(depth: number, offset: number): void {
    this.#source.checkDepth(depth, offset)
    this.#maxDepth = Math.max(this.#maxDepth, depth)
  }
}
