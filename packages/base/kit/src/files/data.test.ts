import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import * as fc from 'fast-check'
import { parseDataFile, parseExactJson, readDataFile } from './data.ts'
import { resolveLiterals, writeJsonText } from './literal.ts'
import { decodeText } from './text.ts'

function fieldsOf(path: string, content: string | Buffer) {
  return parseDataFile(decodeText(Buffer.from(content), path), path).fields
}

const read = (path: string, content: string | Buffer) => resolveLiterals(fieldsOf(path, content))
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')

const meant = { title: '支付宝 😀 // #', days: ['sat', '2027-01-01', 'no'], limit: 5, none: null }
const json = JSON.stringify(meant, undefined, 2)
const yaml = "title: '支付宝 😀 // #'\ndays:\n  - sat\n  - 2027-01-01\n  - no\nlimit: 5\nnone:\n"

const spellings: Record<string, readonly [path: string, text: string]> = {
  JSON: ['a.json', json],
  'JSON with comments': ['a.json', `// a\n/* b\n */${json.replace('5,', '5, // c')}\n// d`],
  'JSON with trailing commas': ['a.jsonc', json.replace('"no"', '"no",').replace('null', 'null,')],
  'JSON without an extension': ['a', `\n${json}`],
  'JSON in a YAML file': ['a.yaml', json],
  YAML: ['a.yaml', yaml],
  'YAML with markers and comments': ['a.YML', `# a\n---\n${yaml}---\n# b\n`],
  'YAML that names version 1.1': ['a.yml', `%YAML 1.1\n---\n${yaml}`],
  'YAML without an extension': ['a', yaml],
  'YAML with a merge key': [
    'a.yaml',
    `<<: [{ limit: 5, none: 1 }, { limit: 6 }]\n${yaml.replace('limit: 5\n', '')}`,
  ],
}

const savings: Record<string, (text: string) => string | Buffer> = {
  'UTF-8': (text) => text,
  CRLF: (text) => text.replaceAll('\n', '\r\n'),
  CR: (text) => text.replaceAll('\n', '\r'),
  'no last line end': (text) => text.trimEnd(),
  'a byte order mark': (text) => `\ufeff${text}`,
  'two byte order marks': (text) => `\ufeff\ufeff${text}`,
  'UTF-16LE with CRLF': (text) => utf16(`\ufeff${text.replaceAll('\n', '\r\n')}`),
  'UTF-16BE': (text) => utf16(`\ufeff${text}`).swap16(),
}

for (const [spelling, [path, text]] of Object.entries(spellings)) {
  test(`${spelling} has the same values however it is saved`, () => {
    for (const [saving, save] of Object.entries(savings)) {
      assert.deepEqual(read(path, save(text)), meant, saving)
    }
  })
}

describe('a file is refused with its name, the line and the cause', () => {
  const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth)
  const indented = Array.from({ length: 200 }, (_, i) => `${' '.repeat(i)}a:\n`).join('')
  const laughs = Array.from(
    { length: 9 },
    (_, i) => `a${i + 1}: &a${i + 1} [${`*a${i},`.repeat(9)}]`,
  )
  const refused: readonly (readonly [string, string | Buffer, RegExp])[] = [
    ['json', Buffer.from('{\n"a":"\xd6\xa7\xb8\xb6"}', 'latin1'), /:2: the text is not UTF-8/],
    ['yaml', Buffer.from('a: 1\r\n\r\nb: Köln', 'latin1'), /:3: the text is not UTF-8/],
    ['yaml', Buffer.from('a: 支').subarray(0, -1), /:1: the text is not UTF-8/],
    ['json', utf16('{}'), /:1: .* UTF-16 without a byte order mark/],
    ['json', utf16('\ufeff{\n}').subarray(0, -1), /:2: the text is not UTF-16LE/],
    ['json', utf16('\ufeff{"a":"\ud83d"}'), /:1: the text is not UTF-16LE/],
    ['json', Buffer.from('fffe00007b000000', 'hex'), /:1: the text has a zero byte/],
    [
      'json',
      '{"a":1,\n"b":{"c":1,\n"\\u0063":2}}',
      /:3:1: the key "c" is given twice, first on line 2/,
    ],
    ['yaml', 'a: 1\n"a": 2', /:2:1: the key "a" is given twice, first on line 1/],
    ['yaml', '<<: {a: 1}\n<<: {a: 2}', /:2:1: << is given twice/],
    ['json', `{"a":${nested(100)}}`, /:1:105: the nesting is deeper than 100/],
    ['json', `{"a":${nested(20_000)}}`, /:1:105: the nesting is deeper than 100/],
    ['yaml', `a: ${nested(100)}`, /:1:\d+: the nesting is deeper than 100/],
    ['yaml', `a: ${nested(20_000)}`, /:1:\d+: the nesting is deeper than 100/],
    ['yaml', indented, /:10\d:\d+: the nesting is deeper than 100/],
    ['yaml', `a: &a ${nested(99)}\nb: [*a]`, /:2:5: the nesting is deeper than 100/],
    ['yaml', `a0: &a0 x\n${laughs.join('\n')}`, /:7:\d+: aliases add more than 1000000/],
    ['yaml', 'a: &a [*a]', /:1:8: an alias needs a complete anchor/],
    ['yaml', 'a: *hunter2', /:1:4: an alias needs a complete anchor/],
    ['yaml', 'a: !hunter2 b', /:1:4: .* a tag is unknown/],
    ['yaml', 'a:\n  - ! hunter2', /:2:5: a tag is unknown/],
    ['yaml', 'a: [b, ! "hunter2"]', /:1:8: a tag is unknown/],
    ['yaml', 'a: ! [b, c]', /:1:4: a tag is unknown/],
    ['yaml', '! a: b', /:1:1: a tag is unknown/],
    ['yaml', 'a: !', /:1:4: a tag is unknown/],
    ['yaml', 'a: !!binary aGk=', /:1:4: .* a tag is unknown/],
    ['yaml', 'a: {time} {path}', /:1:11: .* put a text that begins with a bracket/],
    ['yaml', 'a: |hunter2', /:1:\d+: this is not valid YAML/],
    ['yaml', 'a: 1\n---\nb: 2', /:2:1: a second YAML document/],
    ['yaml', 'a:\n\tb: 1', /:2:1: .*Tabs/],
    ['yaml', 'a: {{ .Values.a }}', /:1:5: a key must be plain text/],
    ['yaml', 'a:\n\u00a0\u00a0b: 1', /:2:1: there is a no-break or full-width space/],
    ['yaml', 'a:\u00a01\nb: 2', /:1:1: there is a no-break or full-width space/],
    ['yaml', 'a:\n  b:\u00a01', /:2:3: there is a no-break or full-width space/],
    ['yaml', '\n```yaml\na: 1\n```', /:2:1: remove the Markdown fence/],
    ['json', '{"a":NaN}', /:1:6: .* no NaN/],
    ['yaml', 'a=1', /: it must hold one YAML mapping/],
    ['yaml', '# nothing\n', /: it is empty/],
    ['json', '', /: it is empty/],
    ['json', '[]', /: it must hold one JSON object/],
    ['json', '1.10', /: it must hold one JSON object/],
    ['json', '{"a":1}\n{"a":2}', /:2:1: .* more text follows/],
    ['json', '{"a":1\n"b":2}', /:2:1: .* a comma is expected/],
    ['json', '{"a":[1,,2]}', /:1:9: .* a value is expected/],
    ['json', '{"a":{"b":1}', /:1:13: .* a closing } is missing/],
    ['json', '{"a":hunter2}', /:1:6: .* need double quotes/],
    ['json', '{"a":"C:\\data"}', /:1:6: .* write a backslash as/],
    ['json', '{"a":007}', /:1:7: .* cannot begin with a zero/],
    ['json', '{“a”:1}', /:1:2: .* typographic quotes/],
    ['json', '{"a":\u00a01}', /:1:6: .* U\+00A0/],
    ['json', '{"a":1，"b":2}', /:1:7: .* U\+FF0C/],
    ['json', '# a\n{}', /:1:1: .* a comment begins with/],
    ['json', '{\n<<<<<<< HEAD\n}', /:2:1: .* a merge conflict/],
    ['json', '{} /* a', /:1:4: .* a comment is not closed/],
  ]
  for (const [index, [extension, content, cause]] of refused.entries()) {
    test(`${index}: ${extension} ${cause.source}`, () => {
      const message = new RegExp(`^(?!.*hunter2)a\\.${extension}${cause.source}`)
      assert.throws(() => read(`a.${extension}`, content), {
        code: 'SETTEE_CONFIG_BAD_FILE',
        message,
      })
    })
  }

  test('100 levels are read', () => {
    const deepest = { a: JSON.parse(nested(99)) as unknown }
    for (const path of ['a.json', 'a.yaml']) {
      assert.deepEqual(read(path, `{"a": ${nested(99)}}`), deepest)
    }
  })
})

describe('a number keeps its digits as text, and has a value only if that is exact', () => {
  const numbers = [
    ['1.10', 1.1],
    ['1e3', 1000],
    ['50.0', 50],
    ['1.7E+12', 1.7e12],
    ['0.0000001', 1e-7],
    ['0.30000000000000004', 0.1 + 0.2],
    ['9007199254740991', 2 ** 53 - 1],
    ['0x1F', 31],
    ['+5', 5],
    ['True', true],
    ['9007199254740993', /more digits/],
    ['12345678901234567.89', /more digits/],
    ['0x20000000000001', /more digits/],
    ['1e-999', /more digits/],
    ['1e999', /not a finite number/],
    ['.nan', /not a finite number/],
    ['007', /begins with a zero/],
  ] as const
  for (const [text, value] of numbers) {
    test(text, () => {
      const { a } = fieldsOf('a.yaml', `\na: ${text}`)
      assert.equal(String(a), text)
      if (!(value instanceof RegExp)) return assert.equal(resolveLiterals(a), value)
      const message = new RegExp(`^a\\.yaml:2:4: .*${value.source}`)
      assert.throws(() => resolveLiterals(a), { message })
    })
  }

  test('also as a key, and when it is written as JSON again', () => {
    const fields = fieldsOf('a.yaml', '1.1: 9007199254740993\n1.10: [1.10, 0x10]\n007: !!str 007')
    assert.equal(writeJsonText(fields), '{"1.1":9007199254740993,"1.10":[1.10,16],"007":"007"}')
  })
})

test('any JSON gives the same value as JSON.parse, also when it is read as YAML', async () => {
  const objects = fc.dictionary(fc.string(), fc.jsonValue({ stringUnit: 'binary' }))
  const property = fc.property(objects, (value) => {
    const text = JSON.stringify(value)
    assert.deepEqual(parseExactJson(text, 'a'), JSON.parse(text))
    assert.deepEqual(read('a.yaml', text), JSON.parse(text))
  })
  await fc.assert(property, { seed: 1, numRuns: 50 })
})

test('__proto__ is a key like any other', () => {
  for (const path of ['a.json', 'a.yaml']) {
    assert.deepEqual(Object.keys(read(path, '{"__proto__": {"a": 1}}') as object), ['__proto__'])
  }
})

test('a file is read whole, and one that cannot be opened is an error', (t) => {
  const dir = createTemporaryFolder(t)
  const long = '支'.repeat(100_000)
  writeFileSync(join(dir, 'a.json'), JSON.stringify({ long }))
  assert.deepEqual(readDataFile(join(dir, 'a.json')).fields, { long })
  assert.throws(() => readDataFile(join(dir, 'b.json')), /b\.json cannot be read: ENOENT/)
  assert.throws(() => readDataFile(dir), /cannot be read: EISDIR/)
})

test('a ! in quotes, in a block or within a text stays text', () => {
  const fields = read('a.yaml', 'a: "!"\nb: go ! now\nc: !!str 1\nd: |-\n  !')
  assert.deepEqual(fields, { a: '!', b: 'go ! now', c: '1', d: '!' })
})

test('a ! between a key and its quoted value is accepted, as in 0.3.0', () => {
  assert.deepEqual(read('a.yaml', `a: ! '*'\nb: ! "1"`), { a: '*', b: '1' })
})
