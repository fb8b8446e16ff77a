import assert from 'node:assert/strict'
import { test } from 'node:test'
import { explain, type Explanation } from '../engine/explain.ts'
import { mysqlDialect } from '../mysql/dialect.ts'
import { postgresDialect } from '../postgres/dialect.ts'

const rules = {
  name: 'shop',
  shards: ['a', 'b'],
  tables: {
    orders: { key: 'buyer', type: 'integer', hash: ['a', 'b'] },
    item: { key: 'buyer', with: 'orders' },
  },
}

const paths = [
  ['SELECT * FROM orders WHERE day > now() ORDER BY lower(city) LIMIT 3', 'stream'],
  ['SELECT o.id FROM orders o JOIN item i ON i.buyer = o.buyer FOR UPDATE', 'stream'],
  ['SELECT rank() OVER (PARTITION BY buyer ORDER BY day) FROM orders', 'stream'],
  ['SELECT city, avg(amount) a FROM orders GROUP BY city HAVING count(*) > 1 ORDER BY a', 'gather'],
  ['SELECT count(DISTINCT city) FROM orders', 'gather'],
  ['SELECT unheard_of(id) FROM orders', 'general'],
  ['SELECT stddev(amount) FROM orders', 'general'],
  ['SELECT rank() OVER (ORDER BY day) FROM orders', 'general'],
  ['SELECT id FROM orders UNION SELECT id FROM item', 'general'],
  ['SELECT id FROM orders LIMIT 3 FOR UPDATE', 'stream'],
  ['SELECT now(), current_time(3) FROM orders ORDER BY id FOR UPDATE', 'stream'],
  ['SELECT now(), current_time(3) FROM orders ORDER BY id', 'general'],
] as const

/** The queries that the shards get for `orders o` and `item i`. */
const conditions = [
  ['JOIN item i ON i.id = o.id AND i.n = 1 WHERE o.n = 2 AND o.n < i.n', 'n = 2', 'n = 1'],
  ['LEFT JOIN item i ON o.n = 1 AND i.n = 2 WHERE i.n IS NULL', '', 'n = 2'],
  ['RIGHT JOIN item i ON o.n = 1 AND i.n = 2 WHERE o.n IS NULL AND (i.m = 3)', 'n = 1', 'm = 3'],
  [', item i WHERE (o.n = 1 OR i.n = 1) AND o.m BETWEEN 1 AND 2', 'm BETWEEN 1 AND 2', ''],
  [', item i WHERE o.n = unheard_of() AND i.n IN (SELECT 1)', '', ''],
] as const

for (const dialect of [postgresDialect, mysqlDialect]) {
  const explainOne = async (text: string): Promise<Explanation> =>
    (await explain(dialect, rules, text))[0]!

  test(`${dialect.name}: only supported constructs take a fast path`, async () => {
    for (const [text, path] of paths) assert.equal((await explainOne(text)).path, path, text)
  })

  test(`${dialect.name}: explain names the expression that a database must compute`, async () => {
    const stepOf = async (output: string): Promise<string> =>
      (await explainOne(`SELECT ${output} FROM orders`)).steps[1]!
    assert.match(await stepOf('count(*), coalesce(sum(n), 0)'), /Settee combines/)
    assert.match(await stepOf('count(*), 2 * sum(n)'), /because of 2 \* sum\(n\)$/)
  })

  test(`${dialect.name}: shards apply the conditions that cannot change the answer`, async () => {
    for (const [rest, ...expected] of conditions) {
      const { steps } = await explainOne(`SELECT 1 FROM orders o ${rest}`)
      const sent = steps.slice(1, 3).map((step) => step.split('WHERE')[1] ?? '')
      const plain = sent.map((text) => text.replaceAll(/[\s()"`]+/g, ' ').trim())
      assert.deepEqual(plain, expected, rest)
    }
  })

  test(`${dialect.name}: each shard sends only its first rows if only an output is unsupported`, async () => {
    const { steps } = await explainOne('SELECT now() FROM orders ORDER BY day LIMIT 2 OFFSET 1')
    assert.match(steps[0]!, /general path, because the statement calls now\(\)/)
    assert.match(steps[1]!, /FROM orders ORDER BY day.* LIMIT 3$/)
  })

  test(`${dialect.name}: CREATE TABLE AS from a sharded table is refused, with a remedy that works`, async () => {
    const refusal = JSON.stringify(await explainOne('CREATE TABLE report AS SELECT * FROM orders'))
    assert.match(refusal, /on one shard only.*a list of columns, and fill it with INSERT/)
  })
}
