import assert from 'node:assert/strict'
import { test } from 'node:test'
import { escapeText, shortText } from './plain-text.ts'

test('invisible characters are escaped', () => {
  for (const code of [
    0, 0xd, 0x1b, 0x85, 0x61c, 0x200b, 0x200d, 0x200f, 0x2028, 0x202e, 0x2066, 0xd83d, 0xfeff,
    0xe0041,
  ])
    assert.equal(escapeText(`a${String.fromCodePoint(code)}b`), `a\\u{${code.toString(16)}}b`)
})

test('visible text, line breaks and the joiners of emoji and scripts are unchanged', () => {
  for (const text of [
    '余额 😀\n\t<b>',
    'a\r\nb',
    '👩\u200D💻',
    'می\u200Cشود',
    String.raw`\u{202e}`,
  ])
    assert.equal(escapeText(text), text)
})

test('a long text is cut between characters', () => {
  assert.equal(shortText('a😀', 3), 'a😀')
  assert.equal(shortText('a😀', 2), 'a…')
  assert.equal(shortText('a😀b', 3), 'a😀…')
})
