/** Replays what `npm run interop -- rpc libraries --capture` has recorded with the real jars. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { decodeHessian, encodeHessian, javaValueFromJson, javaValueToJson } from '@settee/hessian'
import { java, type HessianDialect, type JavaType } from '@settee/hessian'
import { findJavaSignature } from '@settee/rpc/java'
import { fixtures, Project } from '../../test/support/project.ts'
import { loadContracts } from '../load-contracts.ts'

const readFixture = (name: string): string => readFileSync(join(fixtures, name), 'utf8')

/** By dialect and name: the bytes of Java, and the bytes of Settee that Java has read correctly. */
const recording = new Map(
  readFixture('library-values.txt')
    .trim()
    .split('\n')
    .map((line) => {
      const [dialect, name = '', hex = '', sentHex = hex] = line.split(' ')
      const bytes = Buffer.from(hex, 'hex')
      return [`${dialect} ${name}`, { dialect: dialect as HessianDialect, name, bytes, sentHex }]
    }),
)

async function loadTypes(fixture: string): Promise<(name: string) => JavaType> {
  using project = new Project()
  const [contract] = await loadContracts(project.write('values.ts', readFixture(fixture)))
  return (name) => findJavaSignature(contract!.methods[name]!)!.returnType
}

const typeOf = await loadTypes('library-values.ts.txt')

function read(name: string, type = typeOf(name)): unknown {
  return decodeHessian(recording.get(`dubbo ${name}`)!.bytes, 'dubbo', type)
}

const item = { id: 2n ** 63n - 1n, price: '12.30' }

test('each value is sent back as the bytes that Java has accepted', () => {
  assert.ok(recording.size > 250)
  for (const [label, { dialect, name, bytes, sentHex }] of recording) {
    const value = decodeHessian(bytes, dialect, typeOf(name))
    assert.equal(encodeHessian(value, dialect, typeOf(name)).toString('hex'), sentHex, label)
  }
})

test('the values of libraries have their types in TypeScript', () => {
  const expected = {
    plusInterface: { records: [item], total: 31n },
    springPage: { content: [item], pageable: { pageNumber: 1 } },
    range: { lowerBound: { endpoint: '1.50' }, upperBound: { endpoint: '10' } },
    present: { reference: item },
    events: [{ subject: item, at: 7n }, { $class: 'settee.interop.libraries.Model$Deleted' }],
    accounts: [{ owner: 'a' }, { limit: '500.00' }],
    reasons: [{ name: 'SOLD_OUT' }, { text: 'other' }],
  }
  for (const [name, value] of Object.entries(expected)) {
    assert.partialDeepStrictEqual(read(name), value, name)
  }
  assert.deepEqual(read('guavaList'), [item, item])
  assert.deepEqual(read('guavaMap'), { b: item, a: item })
  assert.deepEqual(read('guavaMultiset'), ['b', 'b', 'a'])
  assert.deepEqual([...(read('guavaSet') as Set<bigint>)], [3n, 1n, 2n])
  assert.deepEqual([...(read('declaredLinkedMap') as Map<string, bigint>).keys()], ['2025', '2024'])
  assert.deepEqual(read('nullStringKey'), { null: 1n, a: 1n })
  assert.equal((read('nullLongKey') as Map<unknown, bigint>).get(null), 1n)
})

test("without a type, Guava's collections and distant dates become plain values", () => {
  assert.deepEqual(read('guavaUntyped', java.plain), { a: [1], b: [2] })
  assert.deepEqual(read('nullStringKey', java.plain), { null: 1, a: 1 })
  assert.deepEqual(read('distantDates', java.plain), [
    '+292278994-08-17T07:12:55.807Z',
    '-292275055-05-16T16:47:04.192Z',
    '+275760-09-13T00:00:00.001Z',
  ])
  assert.equal(read('distantTimestamp', java.plain), '+292278994-08-17T07:12:55.807Z')
})

test('JSON keeps distant dates, null keys, subclasses and enums among them', () => {
  for (const name of ['distantDates', 'nullStringKey', 'accounts', 'reasons', 'plusClass']) {
    const type = typeOf(name)
    const parsed = javaValueFromJson(javaValueToJson(read(name), type), type)
    assert.deepEqual(encodeHessian(parsed, 'dubbo', type), encodeHessian(read(name), 'dubbo', type))
  }
})

test('an object that is read with and without $class is sent once, unless one is changed', () => {
  type Category = { rate: string; children: { parent: Category }[] }
  const type = typeOf('anyTree')
  const resend = (root: Category): Category =>
    decodeHessian(encodeHessian(root, 'dubbo', type), 'dubbo', typeOf('category')) as Category
  const root = read('anyTree') as Category
  const unchanged = resend(root)
  assert.equal(unchanged.children[0]!.parent, unchanged)
  root.children[0]!.parent.rate = '1'
  const changed = resend(root)
  assert.deepEqual([changed.rate, changed.children[0]!.parent.rate], ['0.190', '1'])
})

test('a contract that release 0.2.0 has generated gives the values that it gave there', async () => {
  const releasedTypeOf = await loadTypes('0.2.0/library-values.ts.txt')
  const lines = [...readFixture('0.2.0/library-values.txt').matchAll(/^(\S+ \S+) (.*)$/gm)]
  assert.ok(lines.length > 60)
  for (const [, label = '', printed] of lines) {
    const { dialect, name, bytes } = recording.get(label)!
    const type = releasedTypeOf(name)
    const print = (encoded: Buffer): string =>
      inspect(decodeHessian(encoded, dialect, type), {
        depth: null,
        breakLength: Infinity,
        compact: true,
      })
    assert.equal(print(bytes), printed, label)
    const sent = encodeHessian(decodeHessian(bytes, dialect, type), dialect, type)
    assert.equal(print(sent), printed, label)
  }
})
