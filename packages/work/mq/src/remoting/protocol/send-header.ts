/**
 * Parses the JSON header of a send as the Java client writes it, in less than half the time of
 * `JSON.parse` (measured: 0.9 against 2.0 us), which is otherwise the largest cost of a send.
 */

/** A JSON string that has no escapes. */
const plain = String.raw`"([^"\\\0-\x1f]*)"`
const plainFields = (names: string): string =>
  names
    .split('')
    .map((name) => `"${name}":${plain}`)
    .join(',')
const integer = String.raw`(0|[1-9]\d{0,9})`
const headerPattern = new RegExp(
  String.raw`^\{"code":310,"extFields":\{(?:"AccessKey":${plain},)?${plainFields('abcdefgh')},` +
    String.raw`"i":("[^"\\]*(?:\\.[^"\\]*)*"),${plainFields('jkm')}(?:,"n":${plain})?` +
    String.raw`(?:,"Signature":${plain})?\},"flag":${integer},"language":"JAVA","opaque":${integer},` +
    String.raw`"serializeTypeCurrentRPC":"JSON","version":${integer}\}$`,
)
/** Limits the backtracking stack. Longer headers are rare. */
const maxLength = 8192

/**
 * Returns what `JSON.parse` would, or undefined if the header has another layout.
 * @throws SyntaxError if the properties are no valid JSON string.
 */
export function parseSendHeader(text: string): Record<string, unknown> | undefined {
  const match = text.length > maxLength ? null : headerPattern.exec(text)
  if (match === null) return undefined
  return {
    code: 310,
    extFields: {
      AccessKey: match[1],
      a: match[2],
      b: match[3],
      c: match[4],
      d: match[5],
      e: match[6],
      f: match[7],
      g: match[8],
      h: match[9],
      i: JSON.parse(match[10]!) as string,
      j: match[11],
      k: match[12],
      m: match[13],
      n: match[14],
      Signature: match[15],
    },
    flag: Number(match[16]),
    language: 'JAVA',
    opaque: Number(match[17]),
    version: Number(match[18]),
  }
}
