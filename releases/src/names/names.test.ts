import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createTemporaryFolder } from '../releases.ts'
import { readExports } from './exports.ts'
import { decodeNames, encodeNames, findMissingNames, type Names } from './names.ts'

/** The names of a checkout with one package, after they were written to a file and read again. */
function namesOf(sources: Readonly<Record<string, string>>): Names {
  using root = createTemporaryFolder()
  const folder = join(root.path, 'packages', 'money', 'bank')
  mkdirSync(join(folder, 'src'), { recursive: true })
  const exports = {
    '.': { '@settee/source': './src/index.ts' },
    './internal/*': { '@settee/source': './src/*.ts' },
  }
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ name: 'bank', exports }))
  for (const [file, text] of Object.entries(sources)) writeFileSync(join(folder, 'src', file), text)
  return decodeNames(encodeNames(readExports(root.path)))
}

const sources = {
  'index.ts': `export { pay, Account, type Order } from './bank.ts'`,
  'bank.ts': `import type { Base } from 'bank/internal/base'
    export function pay() {}
    export class Account { #cents = 0; close() {} }
    export interface Order extends Omit<Base, 'hidden'> { cents: number }`,
  'base.ts': 'export interface Base { id: string; hidden: string }',
  'errors.ts': 'export const errors = {\n  SETTEE_BANK_EMPTY: {},\n}',
}

const edits: readonly (readonly [keyof typeof sources, string, string, string[]])[] = [
  ['index.ts', 'pay, ', '', ['values: bank pay']],
  ['index.ts', 'Account', 'type Account', ['values: bank Account']],
  ['bank.ts', 'close()', 'end()', ['members: bank Account.close']],
  ['base.ts', 'id: string; ', '', ['members: bank Order.id']],
  ['base.ts', 'id: string; ', '\n  /** @internal */\n  id: string\n', ['members: bank Order.id']],
  ['base.ts', 'id:', '\n  /**\n   * @internal\n   */\n  x(\n    y: 1,\n  ): void\n  id:', []],
  ['errors.ts', 'EMPTY', 'BROKE', ['errorCodes: SETTEE_BANK_EMPTY']],
  ['base.ts', '; hidden: string', '', []],
  ['bank.ts', 'cents: number', 'cents: number; note: string', []],
]

for (const [file, before, after, missing] of edits) {
  test(`replacing "${before}" by "${after}" loses ${missing.join() || 'no name'}`, () => {
    const edited = { ...sources, [file]: sources[file].replace(before, after) }
    assert.deepEqual(findMissingNames(namesOf(sources), namesOf(edited)), missing)
  })
}

test('a snapshot has no internal entry point', () => {
  assert.deepEqual(namesOf(sources)['entries'], ['bank'])
})
