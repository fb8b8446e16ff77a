import assert from 'node:assert/strict'
import { test } from 'node:test'
import { visibilityOf, type Visibility } from './privileges.ts'

const all: Visibility = { seesTriggers: true, seesAllTables: true }
const none: Visibility = { seesTriggers: false, seesAllTables: false }
const tables: Visibility = { seesTriggers: false, seesAllTables: true }
const triggers: Visibility = { seesTriggers: true, seesAllTables: false }

/** What MySQL shows of the table `account` in the schema `my_shop`, by lines of SHOW GRANTS. */
const cases: readonly (readonly [visibility: Visibility, ...lines: readonly string[]])[] = [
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

test('what a user can see follows from its privileges', () => {
  for (const [visibility, ...lines] of cases) {
    assert.deepEqual(visibilityOf(lines, 'my_shop', 'account', false), visibility, lines.join('\n'))
  }
})

test('MariaDB shows triggers to a user who may change the table, and not to one who only reads it', () => {
  const shows = (privileges: string): boolean =>
    visibilityOf([`GRANT ${privileges} ON \`shop\`.* TO a`], 'shop', 'account', true).seesTriggers
  for (const privileges of ['INSERT', 'SELECT, UPDATE', 'DELETE', 'TRIGGER', 'ALL PRIVILEGES'])
    assert.ok(shows(privileges), privileges)
  assert.ok(!shows('SELECT'))
})

test('wildcards apply only in grants on a schema, and `_` matches one character', () => {
  const shows = (on: string): boolean =>
    visibilityOf([`GRANT TRIGGER ON ${on} TO a`], 'a`b.c', 'account', false).seesTriggers
  for (const on of ['`A``b.c`.*', '`a_b%`.*', '`a``b.c`.`account`']) assert.ok(shows(on), on)
  for (const on of ['`a_`.*', '`a.b.c`.*', '`a%`.`account`', '`a``b.c`.`acc%`'])
    assert.ok(!shows(on), on)
})
