import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { importProto } from './import.ts'

const root = join(import.meta.dirname, '../../../../..')
const samples = join(import.meta.dirname, '../../test/proto')

const usage = `
import type { RequestOf, ResponseOf } from 'settee/kit'
import { Item, Map_, stockContract, type Record } from './stock.ts'

type Methods = typeof stockContract.methods
export const key: RequestOf<Methods['getItem']> = { id: 1n }
// @ts-expect-error A 64-bit integer is a bigint.
export const wrongKey: RequestOf<Methods['getItem']> = { id: 1 }
export const records = (all: ResponseOf<Methods['then_']>): AsyncIterable<Record> => all
const item: Item = {
  grade: 'PREMIUM', parts: [], pricesByShop: new Map([[1n, { currency: 'CNY', minorUnits: 1n }]]),
  sizes: [1], oldName: '', catalogItem: { catalogId: 'a' },
}
// @ts-expect-error The enum has no such name.
export const wrongItem: Item = { ...item, grade: 'BEST' }
console.log(Item.encode(item).toString('hex'))
console.log(Map_.toJson({ constructor_: 'c', delete: new Map([[true, 'd']]), default: {} }))
`

test('a generated contract passes a strict type check, and runs', (t) => {
  const folder = createTemporaryFolder(t)
  const source = importProto(join(samples, 'stock.proto'), { includes: [join(samples, 'include')] })
  assert.match(source, /\/\*\* 库存编号 \*\/\n {2}id: bigint\n/)
  assert.match(source, /its default 3 applies/)
  mkdirSync(join(folder, 'node_modules'))
  symlinkSync(root, join(folder, 'node_modules/settee'))
  symlinkSync(join(root, 'node_modules/@types'), join(folder, 'node_modules/@types'))
  const files = {
    'stock.ts': source,
    'usage.ts': usage,
    'package.json': '{ "type": "module" }',
    'tsconfig.json': JSON.stringify({
      extends: join(root, 'tsconfig.base.json'),
      compilerOptions: { noEmit: true, composite: false },
      files: ['usage.ts'],
    }),
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
  const run = (...words: string[]): string => {
    const result = spawnSync(process.execPath, words, { cwd: folder, encoding: 'utf8' })
    assert.equal(result.status, 0, result.stdout + result.stderr)
    return result.stdout
  }
  run(join(root, 'node_modules/typescript/bin/tsc'))
  assert.deepEqual(run('--conditions=@settee/source', 'usage.ts').trim().split('\n'), [
    '1001' + '2a0b080112070a03434e591002' + '3a030a0161' + '4001',
    '{"default":{},"constructor":"c","delete":{"true":"d"}}',
  ])
})
