/** Pairs of changes by two writers, and whether the second must wait for the first. */

export type Dialect = 'postgres' | 'mysql' | 'sqlite'

export interface Scenario {
  readonly name: string
  /** Statements, separated by semicolons. They create the tables `parent`, `child` or `item`. */
  readonly schema: string
  readonly first: string
  readonly second: string
  /** If true, `second` would make the undo of `first` violate a constraint. */
  readonly waits: boolean
}

type Pair = readonly [name: string, first: string, second: string]

function onSchema(
  schema: string,
  waiting: readonly Pair[],
  passing: readonly Pair[] = [],
): Scenario[] {
  return [...waiting, ...passing].map(([name, first, second], i) => {
    return { name, schema, first, second, waits: i < waiting.length }
  })
}

function items(type: string, index: string, value = `'a'`): string {
  return `CREATE TABLE item (id INT PRIMARY KEY, n INT, code ${type});
    CREATE UNIQUE INDEX item_code ON item ${index};
    INSERT INTO item (id, n, code) VALUES (1, 1, ${value}), (2, 1, NULL)`
}

const remove = 'DELETE FROM item WHERE id = 1'
const insert = (code: string, n = 1): string =>
  `INSERT INTO item (id, n, code) VALUES (9, ${n}, ${code})`
const set = (change: string, id = 1): string => `UPDATE item SET ${change} WHERE id = ${id}`

const uniqueKeys = [
  ...onSchema(
    items('VARCHAR(20)', '(code)'),
    [
      ['a unique value of a deleted row', remove, insert(`'a'`)],
      ['a unique value that was replaced', set(`code = 'b'`), set(`code = 'a'`, 2)],
      ['a unique value that was set to NULL', set('code = NULL'), insert(`'a'`)],
    ],
    [
      ['another unique value', remove, insert(`'b'`)],
      ['NULL in a unique column', 'DELETE FROM item WHERE id = 2', insert('NULL')],
    ],
  ),
  ...onSchema(
    items('VARCHAR(20)', '(n, code)'),
    [['a composite value of which one part has changed', set('n = 2'), insert(`'a'`)]],
    [['a composite value that shares one part', remove, insert(`'a'`, 2)]],
  ),
  ...onSchema(
    items('BIGINT', '(code)', '9007199254740993'),
    [['a 64-bit value', remove, insert('9007199254740993')]],
    [['the neighbour of a 64-bit value', remove, insert('9007199254740992')]],
  ),
  ...onSchema(items('NUMERIC', '(code)', '1'), [
    ['a number of another scale', remove, insert('1.00')],
  ]),
  ...onSchema(
    items('VARCHAR(20), folded VARCHAR(20) GENERATED ALWAYS AS (lower(code)) STORED', '(folded)'),
    [['the value of a generated column', set(`code = 'b'`), insert(`'A'`)]],
  ),
]

const computedIndexes = [
  ...onSchema(
    items('TEXT', '(lower(code) DESC)'),
    [['the value of an expression', set(`code = 'b'`), insert(`'A'`)]],
    [
      ['another value of an expression', remove, insert(`'b'`)],
      ['a column that an expression does not use', set('n = 2'), set('n = 3', 2)],
    ],
  ),
  ...onSchema(
    `${items('TEXT', `(code) WHERE n = '1'`)}, (3, 0, 'a')`,
    [['a value whose row has left a partial index', set('n = 0'), set('n = 1', 3)]],
    [['a value outside a partial index', remove, insert(`'a'`, 0)]],
  ),
]

function family(action = ''): string {
  return `CREATE TABLE parent (id BIGINT PRIMARY KEY, n INT, code VARCHAR(20) UNIQUE);
    CREATE TABLE child (id INT PRIMARY KEY, parent_id BIGINT, code VARCHAR(20), child_id INT,
      FOREIGN KEY (parent_id) REFERENCES parent (id) ${action},
      FOREIGN KEY (code) REFERENCES parent (code), FOREIGN KEY (child_id) REFERENCES child (id));
    INSERT INTO parent VALUES (1, 0, 'a'), (2, 0, 'b'), (3, 0, 'c');
    INSERT INTO child (id, parent_id, code) VALUES (1, 1, NULL), (2, 2, 'c'), (3, 2, NULL)`
}

const addParent = `INSERT INTO parent VALUES (9, 0, 'z')`
const addChild = (parentId: number, id = 9): string =>
  `INSERT INTO child (id, parent_id) VALUES (${id}, ${parentId})`
const removeChild = (id: number): string => `DELETE FROM child WHERE id = ${id}`
const moveChild = (parentId: number): string =>
  `UPDATE child SET parent_id = ${parentId} WHERE id = 1`
const removeParent = 'DELETE FROM parent WHERE id = 1'
const updateParent = 'UPDATE parent SET n = 1 WHERE id = 1'

const foreignKeys = [
  ...onSchema(
    family(),
    [
      ['an inserted parent, to insert a child', addParent, addChild(9)],
      ['an inserted parent, to move a child', addParent, moveChild(9)],
      [
        'an inserted parent in the same table',
        addChild(1),
        'UPDATE child SET child_id = 9 WHERE id = 3',
      ],
      [
        'a new value of a referenced column',
        `UPDATE parent SET code = 'z' WHERE id = 1`,
        `UPDATE child SET code = 'z' WHERE id = 3`,
      ],
      ['a removed child, to delete its parent', removeChild(1), removeParent],
      ['a moved child, to delete its former parent', moveChild(2), removeParent],
      [
        'a removed child, to change the value that it referenced',
        removeChild(2),
        `UPDATE parent SET code = 'z' WHERE id = 3`,
      ],
    ],
    [
      ['an updated parent, to insert a child', updateParent, addChild(1)],
      ['an updated parent, to remove a child', updateParent, removeChild(1)],
      ['a removed child, to update its parent', removeChild(1), updateParent],
      ['an inserted child, to insert another', addChild(1), addChild(1, 8)],
      ['a removed child, to insert another', removeChild(2), addChild(2)],
      ['a removed child, to remove another', removeChild(2), removeChild(3)],
    ],
  ),
  ...onSchema(
    `${family('ON DELETE CASCADE')};
    CREATE TABLE item (id INT PRIMARY KEY, child_id INT, FOREIGN KEY (child_id) REFERENCES child (id));
    INSERT INTO item VALUES (1, 1)`,
    [['a removed child, to delete its parent by a cascade', remove, removeParent]],
  ),
  ...onSchema(`${family('ON DELETE CASCADE')}; CREATE UNIQUE INDEX child_code ON child (code)`, [
    [
      'a unique value that a cascade has freed',
      'DELETE FROM parent WHERE id = 2',
      `INSERT INTO child (id, code) VALUES (9, 'c')`,
    ],
  ]),
]

function equalValues(
  name: string,
  type: string,
  [one, other]: [string, string],
  childType = type,
): Scenario[] {
  return [
    ...onSchema(items(type, '(code)', one), [[`a unique value ${name}`, remove, insert(other)]]),
    ...onSchema(
      `CREATE TABLE parent (id INT PRIMARY KEY, code ${type} UNIQUE);
      CREATE TABLE child (id INT PRIMARY KEY, code ${childType}, FOREIGN KEY (code) REFERENCES parent (CODE))`,
      [
        [
          `a parent ${name}`,
          `INSERT INTO parent VALUES (1, ${one})`,
          `INSERT INTO child VALUES (1, ${other})`,
        ],
      ],
    ),
  ]
}

const shared = [...uniqueKeys, ...foreignKeys]

export const scenarios: Readonly<Record<Dialect, readonly Scenario[]>> = {
  postgres: [
    ...shared,
    ...computedIndexes,
    ...equalValues('in another case', 'TEXT COLLATE ignore_case', [`'a'`, `'A'`]),
    ...equalValues('of the type citext', 'citext', [`'a'`, `'A'`]),
    ...equalValues('of another type', 'NUMERIC', ['1.0', '1'], 'INT'),
    ...onSchema(items('TEXT', '(code) NULLS NOT DISTINCT'), [
      ['a NULL that is unique', 'DELETE FROM item WHERE id = 2', insert('NULL')],
    ]),
    ...onSchema(items('TEXT UNIQUE DEFERRABLE INITIALLY DEFERRED', '(id)'), [
      ['a value of a deferred constraint', remove, insert(`'a'`)],
    ]),
    ...onSchema(items('int4range, EXCLUDE USING gist (code WITH &&)', '(id)', `'[1,5)'`), [
      ['a range of an exclusion constraint', remove, insert(`'[3,9)'`)],
    ]),
  ],
  mysql: [
    ...shared,
    ...equalValues('in another case', 'VARCHAR(20) COLLATE utf8mb4_general_ci', [`'a'`, `'Á'`]),
    ...equalValues('with trailing spaces', 'VARCHAR(20) COLLATE utf8mb4_bin', [`'a'`, `'a '`]),
    ...onSchema(items('VARCHAR(20)', '(code(2))', `'abc'`), [
      ['a unique prefix', remove, insert(`'abd'`)],
    ]),
  ],
  sqlite: [
    ...shared,
    ...computedIndexes,
    ...equalValues('in another case', 'TEXT COLLATE nocase', [`'a'`, `'A'`], 'TEXT'),
    ...equalValues('with trailing spaces', 'TEXT COLLATE RTRIM', [`'a'`, `'a '`]),
    ...equalValues('of another affinity', 'INT', ['10', `' 1.0e1'`], 'TEXT'),
    ...equalValues('of another storage class', 'BLOB', [
      '1152921504606846976',
      '1152921504606846976.0',
    ]),
    ...onSchema(
      items(
        'TEXT',
        `/* ( */ (trim("code", ',)''') COLLATE NOCASE, -- ),\n [n]) WHERE(item.n IN (1, 2))`,
      ),
      [['an expression with quotes and comments', remove, insert(`'A,'`)]],
      [['another value of an expression with quotes and comments', remove, insert(`'b'`)]],
    ),
    ...onSchema(
      items('TEXT', '(first_letter(code))'),
      [['the value of a function of the application', set(`code = 'b'`), set(`code = 'ax'`, 2)]],
      [['a column that a function of the application does not use', set('n = 2'), set('n = 3', 2)]],
    ),
  ],
}
