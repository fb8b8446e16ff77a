/** JSON with comments and trailing commas, parsed by jsonc-parser, the parser of VS Code. */
import type * as Jsonc from 'jsonc-parser'
import { preserveSpelling } from './literal.ts'
import { loadParser, type Fields, type Source } from './source.ts'

/** Messages by the parser's error codes. No message quotes the text, which may be a secret. */
const messageByErrorCode: Readonly<Record<string, string>> = {
  InvalidSymbol: 'keys and strings need double quotes',
  PropertyNameExpected: 'a key in double quotes is expected',
  ValueExpected: 'a value is expected',
  ColonExpected: 'a colon is expected',
  CommaExpected: 'a comma is expected',
  CloseBraceExpected: 'a closing } is missing',
  CloseBracketExpected: 'a closing ] is missing',
  EndOfFileExpected: 'more text follows the value',
  UnexpectedEndOfComment: 'a comment is not closed',
  UnexpectedEndOfString: 'a closing quote is missing',
  InvalidNumberFormat: 'a number is malformed',
  UnexpectedEndOfNumber: 'a number is incomplete',
  InvalidUnicode: String.raw`\u needs four hexadecimal digits; write a backslash as \\`,
  InvalidEscapeCharacter: String.raw`a text has an unknown escape; write a backslash as \\`,
  InvalidCharacter: String.raw`a text has a tab or a control character; write a tab as \t`,
}

/**
 * Parses the text from `start` to `end`.
 * @returns undefined for a text that has only whitespace and comments.
 */
export function parseJsonSource(source: Source, start: number = 0, end?: number): unknown {
  const text = source.text.slice(start, end)
  const { visit, printParseErrorCode } = loadParser('jsonc-parser') as typeof Jsonc
  const root: unknown[] = []
  const openContainers: (Fields | unknown[])[] = [root]
  let key = ''
  let keyOffset = 0
  const add = (value: unknown): void => {
    const parent = openContainers.at(-1)!
    if (Array.isArray(parent)) parent.push(value)
    else source.addField(parent, key, value, keyOffset)
  }
  const begin = (container: Fields | unknown[], offset: number): void => {
    source.checkDepth(openContainers.length, start + offset)
    add(container)
    openContainers.push(container)
  }
  const visitor: Jsonc.JSONVisitor = {
    onObjectBegin: (offset) => begin({}, offset),
    onArrayBegin: (offset) => begin([], offset),
    onObjectEnd: () => openContainers.pop(),
    onArrayEnd: () => openContainers.pop(),
    onObjectProperty(name, offset) {
      key = name
      keyOffset = start + offset
    },
    onLiteralValue: (value: unknown, offset, length) =>
      add(preserveSpelling(value, text.slice(offset, offset + length), source, start + offset)),
    onError(code, offset) {
      const problem =
        explainTypicalMistake(text, offset) ?? messageByErrorCode[printParseErrorCode(code)]
      source.refuse(start + offset, `this is not valid JSON: ${problem}`)
    },
  }
  visit(text, visitor, { allowTrailingComma: true, allowEmptyContent: true })
  return root[0]
}

/** Says where and why a text is not strict JSON, without quoting it. */
export function findJsonMistake(text: string): string | undefined {
  const { visit, printParseErrorCode } = loadParser('jsonc-parser') as typeof Jsonc
  let mistake: string | undefined
  const onError: Jsonc.JSONVisitor['onError'] = (code, _offset, _length, line, column) => {
    const problem = messageByErrorCode[printParseErrorCode(code)] ?? 'comments are not allowed'
    mistake = `line ${line + 1}, column ${column + 1}: ${problem}`
    throw new SyntaxError(mistake)
  }
  try {
    visit(text, { onError }, { disallowComments: true })
  } catch {
    // The first mistake ends the search, and so does a nesting that overflows the stack.
  }
  return mistake
}

/** Names the mistakes that the parser reports only as an unexpected token. */
function explainTypicalMistake(text: string, offset: number): string | undefined {
  const rest = text.slice(offset, offset + 9)
  if (rest.startsWith('#')) return 'a comment begins with //, not with #'
  if (/^(NaN|Infinity)/.test(rest)) return 'JSON has no NaN and no Infinity'
  if (/^(<{7}|={7}|>{7})/.test(rest)) return 'a merge conflict is not resolved'
  if (/^[“”„‘’]/.test(rest)) return 'typographic quotes must be plain double quotes'
  if (/^[^\0-\x7f]/.test(rest) && !/^\p{L}/u.test(rest)) {
    const code = rest.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')
    return `the character U+${code} is allowed only inside quotes`
  }
  if (/^-?0\d/.test(text.slice(Math.max(0, offset - 1), offset + 1))) {
    return 'a number cannot begin with a zero; put it in quotes'
  }
  return undefined
}
