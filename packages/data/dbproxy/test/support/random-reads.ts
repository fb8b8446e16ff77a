/**
 * Seeded reads of the kinds that are hard to merge: names that are both an output and a column,
 * types that do not round-trip as text, quotients, constants as keys, and conditions with outer
 * joins. Table `m` has the unusual types, and the view `v` reads it.
 */
import { mysqlFlavour } from '@settee/databases/mysql-flavour'
import type { Random } from '@settee/kit'
import type { Rules } from '../../src/core/rules.ts'
import type { DialectName } from '../../src/engine/ports.ts'
import type { Drawn } from './random-sql.ts'

type Template = readonly [text: string, isOrdered: boolean]

/**
 * `{x}` is a random choice from the list `x`. It keeps its value within a statement, and `{x2}` is
 * a separate choice.
 */
const ofBoth: readonly Template[] = [
  ['SELECT {shown}, count(*) FROM m{where} GROUP BY {shown} ORDER BY {shown}{way}', true],
  ['SELECT id FROM m{where} ORDER BY {odd}{way}, id{limit}', true],
  ['SELECT DISTINCT {shown} FROM m{where} ORDER BY 1{way}', true],
  ['SELECT id, rank() OVER ({partition} ORDER BY {odd}{way}) FROM m{where}', false],
  ['SELECT g, {sum}({number}) AS n FROM m GROUP BY g HAVING {name} > 2', false],
  ['SELECT g, {sum}({number}) AS n FROM m GROUP BY g ORDER BY {name}, g', true],
  ['SELECT id, -n AS {shadow} FROM m{where} ORDER BY {name}{twice}, 1{limit}', true],
  ['SELECT g AS id, count(*) FROM m GROUP BY {key}', false],
  ['SELECT {sign}g, {sign2}({number}), {sign}count(*) FROM m GROUP BY {key}, n', false],
  ['SELECT {sum}({number}), {sum2}(DISTINCT {number2}) FROM m{where}', false],
  ['SELECT count(*) + g  , {sign}g\n  FROM m GROUP BY g', false],
  ['SELECT id, n - g\n  FROM m{where} ORDER BY id{limit}', true],
  ['SELECT n % 2 + count(*) FROM m GROUP BY n % 2 HAVING n % 2 >= 0', false],
  ['SELECT (SELECT {sum}({outer})) FROM m{where}', false],
  ['SELECT 1 FROM m WHERE 1 / (id - 3) = 1 HAVING 1 < 2', false],
  ['SELECT x.id, y.id FROM {from} x {join} {from2} y ON x.g = y.n AND {side} WHERE {side2}', false],
  ['SELECT x.id, x.g, count(y.id) FROM m x {join} m y ON x.g = y.n GROUP BY x.id', false],
  ['SELECT g, count(*) FROM m x {join} v y USING (g) WHERE g > 0 AND {side} GROUP BY g', false],
  ['SELECT id FROM m WHERE g IS NULL OR n IN (SELECT id FROM {from} y WHERE id <= 1)', false],
  ['SELECT g FROM m{where} {set} SELECT n FROM v{where2} ORDER BY 1', true],
  [
    'WITH m AS (SELECT * FROM m{where}) SELECT id, (SELECT count(*) FROM m y WHERE y.n < m.n) FROM m',
    false,
  ],
]

const own: Readonly<Record<DialectName, readonly Template[]>> = {
  postgres: [
    ['SELECT (SELECT {sum}((SELECT y.n FROM m y WHERE y.id = m.id))) FROM m{where}', false],
    ['SELECT unnest(ARRAY[n, g]), sum(id) OVER ({partition}) FROM m{where}', false],
    ['SELECT g, n, count(DISTINCT (g, {odd})) FROM m GROUP BY (g, n)', false],
    ['SELECT jsonb_agg(m.* ORDER BY id), avg(f) FROM m{where}', false],
    ['SELECT x.id, y.id FROM m x FULL JOIN v y ON x.g = y.n AND {side} WHERE {side2}', false],
    ['SELECT DISTINCT ON (g) g, id FROM m{where} ORDER BY g, {odd}{way}, id', true],
  ],
  mysql: [
    ['SELECT g FROM m GROUP BY g HAVING MAX({odd}) = 1', false],
    ['SELECT GROUP_CONCAT(id ORDER BY {odd}, id), SUM(IF(p, n, 0)) FROM m{where}', false],
    ['SELECT /*+ SET_VAR(div_precision_increment = 9) */ avg(n) FROM m{where}', false],
  ],
}

const choices: Readonly<Record<string, readonly string[]>> = {
  odd: ['e', 'p', 'f', 'g'],
  // On MariaDB a grouped BIT is refused; docs/sharding/reads.md lists that.
  shown: mysqlFlavour() === 'mariadb' ? ['e', 'f', 'g'] : ['e', 'p', 'f', 'g'],
  where: [
    '',
    '',
    ' WHERE n > 1',
    " WHERE e <> 'z' AND (g = 1 OR n IS NULL)",
    ' WHERE id IN (1, 2)',
  ],
  way: ['', ' DESC'],
  limit: ['', ' LIMIT 3', ' LIMIT 2 OFFSET 3'],
  partition: ['', 'PARTITION BY g', 'PARTITION BY id'],
  sum: ['sum', 'avg', 'max', 'count'],
  number: ['n', 'n / 3', 'n * 1.5', '7'],
  name: ['n', 'n', 'g'],
  twice: ['', ' * 2'],
  key: ['1', 'g', 'id', '+ 1', '(1)'],
  sign: ['', '+ ', '- '],
  outer: ['m.g', 'g'],
  from: ['m', 'm', 'v'],
  join: ['JOIN', 'LEFT JOIN', 'RIGHT JOIN'],
  side: [
    'x.n IS NULL',
    'y.n IS NULL',
    'x.id < 9',
    'y.id = 2',
    'coalesce(y.g, 1) = 1',
    'x.n <> y.g',
  ],
  set: ['UNION', 'UNION ALL', 'EXCEPT', 'INTERSECT'],
}

export class RandomReads {
  readonly tables: Rules['tables'] = {
    m: { key: 'id', type: 'integer', hash: ['s0', 's1', 's2', 's3'] },
  }
  readonly schema: readonly string[]
  readonly #dialect: DialectName
  readonly #random: Random

  constructor(dialect: DialectName, random: Random) {
    this.#dialect = dialect
    this.#random = random
    const isPostgres = dialect === 'postgres'
    const labels = "ENUM ('z', 'a', 'm')"
    this.schema = [
      'DROP VIEW IF EXISTS v',
      'DROP TABLE IF EXISTS m',
      ...(isPostgres ? ['DROP TYPE IF EXISTS stage', `CREATE TYPE stage AS ${labels}`] : []),
      `CREATE TABLE m (id int PRIMARY KEY, g int, n int, e ${isPostgres ? 'stage' : labels},
        p ${isPostgres ? 'bool' : 'bit(1)'}, f float4)`,
      'CREATE VIEW v AS SELECT id, g, n, e FROM m WHERE id > 1',
    ]
  }

  #pick<One>(all: readonly One[]): One {
    return all[Math.floor(this.#random.float() * all.length)]!
  }

  rows(): string {
    const cells = [
      ['0', '1', '2'],
      ['0', '1', '2', '7'],
      ["'z'", "'a'", "'m'"],
      ['true', 'false'],
      ['0.5', '16777216', '16777218'],
    ]
    const rows = Array.from({ length: 14 }, (_, id) => [
      id,
      ...cells.map((some) => this.#pick([...some, 'NULL'])),
    ])
    return `INSERT INTO m VALUES ${rows.map((row) => `(${row.join(', ')})`).join(', ')}`
  }

  select(): Drawn {
    const [template, isOrdered] = this.#pick([...ofBoth, ...own[this.#dialect]])
    const shadow = ['n', 'g', this.#dialect === 'postgres' ? '"N"' : 'N']
    const drawn = new Map<string, string>()
    const text = template.replaceAll(/\{([a-z]+)2?\}/g, (mark, name: string) => {
      if (!drawn.has(mark)) drawn.set(mark, this.#pick(choices[name] ?? shadow))
      return drawn.get(mark)!
    })
    return { text, values: [], isOrdered }
  }
}
