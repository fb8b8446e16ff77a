import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sightOf, type Sight } from './rights.ts'

const all: Sight = { hasTriggers: true, hasAllTables: true }
const none: Sight = { hasTriggers: false, hasAllTables: false }
const tables: Sight = { hasTriggers: false, hasAllTables: true }
const triggers: Sight = { hasTriggers: true, hasAllTables: false }

/** What MySQL shows of the table `account` in the schema `my_shop`, by lines of SHOW GRANTS. */
const cases: readonly (readonly [sight: Sight, ...lines: readonly string[]])[] = [
  [all, 'GRANT ALL PRIVILEGES ON *.* TO `a`@`%`'],
  [all, 'GRANT SELECT, INSERT, CREATE ROUTINE, TRIGGER ON *.* TO `a`@`%` WITH GRANT OPTION'],
  [tables, 'GRANT USAGE ON *.* TO `a`@`%`', 'GRANT SELECT, UPDATE ON `my_shop`.* TO `a`@`%`'],
  [tables, 'GRANT REFERENCES ON `my\\_%`.* TO `a`@`%`'],
  [
    all,
    'GRANT TRIGGER ON `my_shop`.`account` TO `a`@`%`',
    'GRANT DELETE ON `my_shop`.* TO `r`@`%`',
  ],
  [triggers, 'GRANT SELECT (`id`), TRIGGER ON `my_shop`.`account` TO `a`@`%`'],
  [none, 'GRANT USAGE ON *.* TO `a`@`%`', 'GRANT `r`@`%` TO `a`@`%`'],
  [none, 'GRANT SELECT ON `my_shop`.* TO `a`@`%`'],
  [none, 'GRANT ALL PRIVILEGES ON `my\\_shops`.* TO `a`@`%`'],
  [none, 'GRANT ALL PRIVILEGES ON `my``shop`.* TO `a`@`%`'],
  [none, 'GRANT ALL PRIVILEGES ON `my_shop`.`accounts` TO `a`@`%`'],
  [none, 'GRANT ALL PRIVILEGES ON FUNCTION `my_shop`.`account` TO `a`@`%`'],
  [
    none,
    'GRANT UPDATE, TRIGGER ON *.* TO `a`@`%`',
    'REVOKE UPDATE, TRIGGER ON `my_shop`.* FROM `a`@`%`',
  ],
  [none],
]

test('what a user is shown follows from its rights', () => {
  for (const [sight, ...lines] of cases) {
    assert.deepEqual(sightOf(lines, 'my_shop', 'account', false), sight, lines.join('\n'))
  }
})

test('wildcards count in rights to a schema only, and `_` is one character', () => {
  const shows = (on: string): boolean =>
    sightOf([`GRANT TRIGGER ON ${on} TO a`], 'a`b.c', 'account', false).hasTriggers
  for (const on of ['`A``b.c`.*', '`a_b%`.*', '`a``b.c`.`account`']) assert.ok(shows(on), on)
  for (const on of ['`a_`.*', '`a.b.c`.*', '`a%`.`account`', '`a``b.c`.`acc%`'])
    assert.ok(!shows(on), on)
})
