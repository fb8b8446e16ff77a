/** Reads the text of a .proto file, and rewrites what protoc accepts but protobufjs does not. */
import { isUtf8 } from 'node:buffer'
import { decodeText, readBytesFile } from '@settee/kit/internal'

const stringOrComment = /"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|\/\/.*|\/\*[^]*?(?:\*\/|$)/g

/** Every declaration but `package` stays on its line. */
export function readProtoText(path: string): string {
  const text = decodeText(withoutForeignComments(readBytesFile(path)), path)
  return movePackageToTop(`${text.replace(/\r\n?/g, '\n')}\n`)
}

/** Replaces comments with spaces, so that all offsets stay the same. */
export function withoutComments(text: string): string {
  return text.replace(stringOrComment, (part) => (part.startsWith('/') ? blank(part) : part))
}

/** protoc skips comments in any encoding, such as GBK. Which one it is cannot be known. */
function withoutForeignComments(bytes: Buffer): Buffer {
  if (isUtf8(bytes) || bytes.includes(0)) return bytes
  const isForeign = (part: string): boolean => /^\/.*[\x80-\xff]/s.test(part)
  const text = bytes.toString('latin1')
  return Buffer.from(
    text.replace(stringOrComment, (part) => (isForeign(part) ? blank(part) : part)),
    'latin1',
  )
}

/** `package` may stand anywhere, and applies to the whole file. */
function movePackageToTop(text: string): string {
  const code = text.replace(stringOrComment, blank)
  let depth = 0
  for (const { 0: token, index } of code.matchAll(/[{}]|(?<![\w.])package\s+[\w.\s]+;/g)) {
    if (token === '{' || token === '}') depth += token === '{' ? 1 : -1
    else if (depth === 0) {
      const top = /^\s*(?:syntax|edition)\s*=\s*;/.exec(code)?.[0].length ?? 0
      if (code.slice(top, index).trim() === '') return text
      const declaration = token.replaceAll(/\s+/g, ' ').replaceAll(/ ?\. ?/g, '.')
      const rest = text.slice(top, index) + blank(token) + text.slice(index + token.length)
      return text.slice(0, top) + declaration + rest
    }
  }
  return text
}

function blank(text: string): string {
  return text.replace(/[^\r\n]/g, ' ')
}
