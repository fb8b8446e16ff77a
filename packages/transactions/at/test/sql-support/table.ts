/** Renders the page on SQL support from the list of forms. */
import {
  dialects,
  type Cell,
  type Dialect,
  type Form,
  type FormGroup,
} from '../../src/forms/form.ts'

const titles: Readonly<Record<Dialect, string>> = {
  postgres: 'PostgreSQL',
  mysql: 'MySQL, MariaDB',
  sqlite: 'SQLite',
}

const intro = `# Which SQL AT mode undoes

Inside a global transaction, AT mode records the rows before and after each statement, so that a
rollback can restore them. This page lists what happens to each form of SQL. It is generated from the
list that a test runs against PostgreSQL 18, MySQL 8.4, MariaDB 10.11 and the SQLite of Node. For each
form marked "undone", the test checks that the result equals that of the bare driver, and that a
rollback restores every table byte for byte. Outside of global transactions nothing is refused for
these reasons. [Schemas in AT mode](data/at-schemas.md) has the rules for cascades, triggers and roles.

## How to read the tables

- **undone**: the statement runs, and a rollback of the global transaction undoes all of its changes.
- **waits for global locks**: the statement changes nothing, and waits until no other global
  transaction holds one of the rows that it locks.
- **runs**: the statement changes nothing, and runs as it does without AT mode.
- **undone with capture**: the statement is undone if the database has the
  [capture triggers](data/at-schemas.md#capture-triggers).
- **refused**: the statement fails. The cell has the reason and the remedy from the error message.
- **–**: the database has no such feature.

PostgreSQL before 18 cannot return the rows as they were before a change. On those versions \`MERGE\`,
\`UPDATE … WHERE CURRENT OF\` and \`RETURNING old.…\` are refused or not supported, and functions such as
\`random()\` are refused in the condition of an \`UPDATE\`. Capture triggers remove these refusals.

AT mode also refuses the following, whatever the statement:

- a local transaction whose undo log is longer than \`maxUndoLength\`;
- a change while the table \`undo_log\` is missing (the error contains its DDL);
- every query of \`pg-native\`, because AT mode cannot see what that client sends.

## What an error looks like

A refusal is an error with the code \`SETTEE_TX_UNSUPPORTED_SQL\`, and the statement leaves no changes.
The message says what was refused, why, and what to do instead:

\`\`\`text
TRUNCATE was refused inside a global transaction: AT mode cannot record the rows that it removes; use DELETE
\`\`\`

On SQLite the message has the reason and the statement:

\`\`\`text
refused before it ran: it is PRAGMA user_version, which may change the database \
(statement: PRAGMA user_version = 3)
\`\`\`

Nearly all refusals happen before the statement runs. The local transaction then stays open and can
continue with other statements. A write that shows only afterwards, such as that of a column's default,
fails the local transaction. Names such as \`keyless\` in the tables below are those of the test.

## What to do instead

- Follow the remedy in the message: add a primary key, specify the value, or send statements one by one.
- Run schema changes, maintenance and file imports outside of the global transaction, before it begins
  or after it has ended.
- Use a TCC or saga branch for procedures, and for tables that AT mode cannot change.
`

/** The page as Markdown, formatted as the formatter of the repository does. */
export function renderPage(groups: readonly FormGroup[]): string {
  const sections = groups.map((group) => `## ${group.title}\n\n${renderTable(group)}\n`)
  return [intro, ...sections].join('\n')
}

function renderTable({ forms }: FormGroup): string {
  const head = ['Form', ...dialects.map((dialect) => titles[dialect])]
  const rows = forms.map((form) => [
    form.name,
    ...dialects.map((dialect) => describeForm(form, dialect)),
  ])
  const widths = head.map((_, column) =>
    Math.max(...[head, ...rows].map((row) => row[column]!.length)),
  )
  const line = (row: readonly string[]): string =>
    `| ${row.map((text, column) => text.padEnd(widths[column]!)).join(' | ')} |`
  const rule = widths.map((width) => '-'.repeat(width))
  return [line(head), line(rule), ...rows.map(line)].join('\n')
}

function describeForm(form: Form, dialect: Dialect): string {
  const text = describe(form[dialect])
  if (dialect !== 'mysql' || form.mariadb === undefined) return text
  const mariadb = describe(form.mariadb)
  if (mariadb === text) return text
  if (mariadb === '–') return `MySQL only: ${text}`
  return text === '–' ? `MariaDB only: ${mariadb}` : `MySQL: ${text}. MariaDB: ${mariadb}`
}

function describe(cell: Cell): string {
  switch (cell.kind) {
    case 'undone':
      return 'undone'
    case 'locking':
      return 'waits for global locks'
    case 'passing':
      return 'runs'
    case 'failing':
      return 'fails with the error of the server'
    case 'refused':
      return `${cell.needsCapture ? 'undone with capture; otherwise refused' : 'refused'}: ${[cell.why, cell.instead].filter((part) => part !== undefined).join('; ')}`
    case 'absent':
      return '–'
  }
}
