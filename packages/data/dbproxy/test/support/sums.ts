/** Sums and averages of each numeric type over shards, which must not gather the table's rows. */
import assert from 'node:assert/strict'
import type { DialectName } from '../../src/engine/ports.ts'
import type { SqlClient } from './differential.ts'

/** A type and three values. Floats have values whose sum does not depend on the order. */
type Sample = readonly [type: string, ...values: string[]]

const postgresSamples: readonly Sample[] = [
  ['int2', '32767', '32767', '-3'],
  ['int4', '2147483647', '2147483647', '-3'],
  ['int8', '9223372036854775807', '9223372036854775807', '-3'],
  ['numeric', '1e40', '0.000000000000000000000007', '-1.50'],
  ['numeric(12, 2)', '19.99', '0.10', '-3'],
  ['numeric', "'NaN'", "'Infinity'", '1'],
  ['numeric', "'-Infinity'", "'Infinity'", '1'],
  ['real', '1.5', '0.25', '-3'],
  ['real', "'Infinity'", "'-Infinity'", "'NaN'"],
  ['float8', '1e15', '0.25', '-3'],
  ['float8', "'-0'", "'-0'", "'-0'"],
  ['float8', '1e308', '1e308', '1e308'],
  ['money', '1234567.89', '0.01', '-3'],
  ['interval', "'1 mon -1 sec'", "'2 days 0.000001 sec'", "'-1 year 25 hours'"],
  ['interval', "'300000000 hours 0.000001 sec'", "'1 day'", "'1 sec'"],
]

const mysqlSamples: readonly Sample[] = [
  ['tinyint', '127', '127', '-3'],
  ['smallint unsigned', '65535', '65535', '0'],
  ['mediumint', '8388607', '8388607', '-3'],
  ['int(6) zerofill', '4294967295', '7', '0'],
  ['bigint', '-9223372036854775808', '-9223372036854775808', '3'],
  ['bigint unsigned', '18446744073709551615', '18446744073709551615', '3'],
  ['decimal(12, 2)', '19.99', '0.10', '-3'],
  ['decimal(65, 30)', '1e30', '0.000000000000000000000000000007', '-1.5'],
  ['decimal(65, 0)', '1e60', '1e60', '1'],
  ['float', '19.99', '0.25', '-3'],
  ['float(7, 3)', '1234.5', '0.125', '-3'],
  ['double', '1e15', '0.25', '-3'],
  ['double(10, 2)', '19.75', '0.25', '-3'],
  ['double(40, 1)', '9671406556917033397649408', '9671406556917033397649408', '0'],
  ['bit(1)', '1', '1', '0'],
  ['bit(64)', '18446744073709551614', '300', '1'],
  ['year', '2155', '1901', '0'],
]

/** Rows as id, group and index of the value. Shard s2 has only NULL, and s3 is empty. */
const rows = [
  [0, 1, 1],
  [0, 1, 2],
  [0, 2, 1],
  [0, 2, 3],
  [1, 1, 3],
  [1, 2, 2],
  [1, 2, 2],
  [1, 2, 4],
  [2, 1, 4],
  [2, 3, 4],
] as const

/** An average of reals has the digits of a float8. The other sums overflow. */
const postgresLimits = [
  'SELECT avg(price), avg(3e38::real) FROM sums',
  'SELECT sum(3e38::real) FROM sums',
  'SELECT sum(40000000000000000::money) FROM sums',
  'SELECT sum(make_interval(months => 500000000)) FROM sums',
  'SELECT avg(DISTINCT id), round(avg(g::real)::numeric, 2) FROM sums',
]

/** The column `price` has more digits than it shows. */
const mysqlLimits = ['SELECT sum(price), avg(price), avg(DISTINCT price) FROM sums WHERE g = 1']

const readsOfBoth = [
  'SELECT F(x) FROM sums',
  'SELECT F(x), count(*) FROM sums WHERE g > 3',
  'SELECT g, F(x) FROM sums GROUP BY g ORDER BY g',
  'SELECT g, F(x) v FROM sums GROUP BY g HAVING F(x) IS NOT NULL ORDER BY v DESC, g LIMIT 2',
  'SELECT F(x) * 2, F(x) / 4, coalesce(F(x), F(x)) FROM sums',
  'SELECT F(CASE WHEN g = 1 THEN x END) FROM sums',
  'SELECT F(DISTINCT x), count(*) FROM sums',
]
const postgresReads = [
  'SELECT F(ALL x) FILTER (WHERE g = 1), F(x ORDER BY g), F(x * 1.5) FILTER (WHERE g > 3) FROM sums',
]

export const sumsRule = {
  key: 'id',
  type: 'integer',
  list: { s0: [0], s1: [1], s2: [2], s3: [3] },
} as const

/** @param many a client that may gather no rows. */
export async function checkSums(kind: DialectName, one: SqlClient, many: SqlClient): Promise<void> {
  const samples = kind === 'postgres' ? postgresSamples : mysqlSamples
  const priceType = kind === 'postgres' ? 'real' : 'float(7, 3)'
  const columns = samples.map(([type], at) => `x${at} ${type}`)
  const tuples = rows.map(
    ([id, group, at]) =>
      `(${id}, ${group}, ${1234.567 + id}, ${samples.map((sample) => sample[at] ?? 'NULL').join()})`,
  )
  for (const text of [
    `CREATE TABLE sums (id int, g bigint, price ${priceType}, ${columns.join()})`,
    `INSERT INTO sums VALUES ${tuples.join()}`,
  ]) {
    for (const client of [one, many]) assert.equal((await client.runQuery(text)).message, undefined)
  }
  const reads = [...readsOfBoth, ...(kind === 'postgres' ? postgresReads : [])]
  const differences: string[] = []
  const compare = async (text: string, type = ''): Promise<void> => {
    const [expected, actual] = await Promise.all(
      [one, many].map(async (client) =>
        JSON.stringify({ ...(await client.runQuery(text)), message: undefined }),
      ),
    )
    if (actual !== expected) differences.push(`${type}: ${text}\n  ${expected}\n  ${actual}`)
  }
  for (const [at, sample] of samples.entries()) {
    for (const read of reads.flatMap((text) =>
      ['sum', 'avg'].map((f) => text.replaceAll('F(', `${f}(`)),
    )) {
      await compare(read.replaceAll(/\bx\b/g, `x${at}`), sample[0])
    }
  }
  for (const text of kind === 'postgres' ? postgresLimits : mysqlLimits) await compare(text)
  assert.equal(differences.join('\n'), '')
}
