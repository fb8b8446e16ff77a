/** The ways in which users save a text file, for the test of each format that they write. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'

export interface FormatSample {
  /** It must contain `支付`, so that its encoding matters. */
  readonly text: string
  readonly read: (path: string) => unknown
  /** A part of the result's JSON. */
  readonly meant: string
  /** Whether `支付` is only in a comment, which this format accepts in any encoding. */
  readonly acceptsGbk?: boolean
}

const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le')
const savings: Record<string, (text: string) => string | Buffer> = {
  'UTF-8': (text) => text,
  'a byte order mark and CRLF': (text) => `\ufeff${text.replaceAll('\n', '\r\n')}`,
  'CR without a final line end': (text) => text.trimEnd().replaceAll('\n', '\r'),
  'UTF-16LE': (text) => utf16(text.replaceAll('\n', '\r\n')),
  'UTF-16BE': (text) => utf16(text).swap16(),
}

/** Top-level YAML keys that every format ignores. `*shared` is `支付`. */
export const yamlAnchors = 'x-shared: &shared 支付\nx-unused:\n  # a: 1\n'

/** Asserts that the sample is read in every supported encoding, and refused in the others. */
export async function checkSavings(path: string, sample: FormatSample): Promise<void> {
  const { text, read, meant, acceptsGbk = false } = sample
  mkdirSync(dirname(path), { recursive: true })
  const check = async (saving: string, content: string | Buffer): Promise<void> => {
    writeFileSync(path, content)
    const result = JSON.stringify(await read(path))
    assert.ok(result.includes(meant), `${saving}: ${result}`)
  }
  for (const [saving, save] of Object.entries(savings)) await check(saving, save(text))
  await assert.rejects(check('UTF-16 without a mark', utf16(text).subarray(2)), /save it as UTF-8/)
  const gbk = check('GBK', Buffer.from(text.replaceAll('支付', '\xd6\xa7\xb8\xb6'), 'latin1'))
  await (acceptsGbk ? gbk : assert.rejects(gbk, /is not UTF-8/))
}
