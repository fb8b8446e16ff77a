import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { messageOf, SetteeError } from '../errors.ts'
import { createProcessWarning } from '../process/process-warning.ts'
import { describeError } from './error-text.ts'
import { describeEntry } from './log-fields.ts'

const iban = 'DE00123456780000000042'
const errorOf = (message: string, fields: object = {}): Error =>
  Object.assign(new Error(message), fields)
const postgres = (code: string, message: string, fields: object = {}): Error =>
  errorOf(message, { severity: 'ERROR', code, ...fields })
const mysql = (code: string, sqlMessage: string, message = sqlMessage): Error =>
  errorOf(message, { code, sqlState: '23000', sqlMessage, sql: `INSERT INTO t VALUES ('${iban}')` })
const drizzle = (cause: unknown): Error =>
  errorOf(`Failed query: insert into t values ($1)\nparams: ${iban}\n    at ${iban}`, {
    query: 'insert into t values ($1)',
    params: [iban],
    cause,
  })
const prisma = (lines: string, fields: object): Error =>
  errorOf(`\nInvalid \`prisma.t.create()\` invocation:\n\n{ iban: "${iban}" }\n\n${lines}`, fields)

const duplicateMessage = 'duplicate key value violates unique constraint "t_pkey"'
const duplicateFields = {
  constraint: 't_pkey',
  table: 't',
  detail: `Key (iban)=(${iban}) already exists.`,
  where: `SQL statement "INSERT INTO t VALUES ('${iban}')"`,
}
const duplicate = postgres('23505', duplicateMessage, duplicateFields)
const duplicateText = `${duplicateMessage} (code 23505, table "t")`
const duplicateEntry = `Duplicate entry 'it's ${iban}' for key 'x' ${iban}' for key 't.iban'`
const entryText = "Duplicate entry *** for key 't.iban' (code ER_DUP_ENTRY)"
const knexSql = `update "t" set "a" = "a" - 5, "b" = '{"x": "y - ${iban}"}'`

const cases: Readonly<Record<string, readonly [error: unknown, text: string]>> = {
  pg: [duplicate, duplicateText],
  'pg, a value': [
    postgres('22P02', `invalid input syntax for type integer: "a" column "${iban}"`),
    'invalid input syntax for type integer: *** (code 22P02)',
  ],
  'pg, in German': [
    postgres('22P02', `ungültige Eingabesyntax für Typ integer: »${iban}«`),
    'ungültige Eingabesyntax für Typ integer: *** (code 22P02)',
  ],
  'pg, raised by a trigger': [
    postgres('P0001', `account ${iban} - is blocked`),
    'account *** - is blocked (code P0001)',
  ],
  'postgres.js': [
    postgres('23502', 'null value', { table_name: 't', query: 'insert', parameters: [iban] }),
    'null value (code 23502, table "t")',
  ],
  mysql2: [mysql('ER_DUP_ENTRY', duplicateEntry), entryText],
  'mysql2, a syntax error': [
    mysql('ER_PARSE_ERROR', `check the manual near ''${iban}')' at line 1`),
    'check the manual near *** at line 1 (code ER_PARSE_ERROR)',
  ],
  'mysql2, only names': [
    mysql('ER_NO_SUCH_TABLE', "Table 'shop.t' doesn't exist"),
    "Table 'shop.t' doesn't exist (code ER_NO_SUCH_TABLE)",
  ],
  mariadb: [
    mysql(
      'ER_DUP_ENTRY',
      duplicateEntry,
      `(conn:7, no: 1062, SQLState: 23000) ${duplicateEntry}\nsql: x - parameters:['${iban}']`,
    ),
    entryText,
  ],
  Drizzle: [drizzle(duplicate), duplicateText],
  'Drizzle, without a cause': [drizzle(undefined), 'a query has failed'],
  'Drizzle, only the message': [
    `not stored: ${drizzle(duplicate).message}`,
    'not stored: a query has failed',
  ],
  TypeORM: [
    errorOf(duplicateMessage, {
      ...duplicateFields,
      query: 'INSERT',
      parameters: [iban],
      driverError: duplicate,
    }),
    duplicateText,
  ],
  'TypeORM, no entity': [
    errorOf(`Could not find any entity of type "T" matching: {\n"iban": "${iban}"\n}`, {
      criteria: { iban },
    }),
    'Could not find any entity of type "T" matching: ***',
  ],
  'Knex on pg': [
    postgres('22P02', `${knexSql} - invalid input syntax for type integer: "a" - ${iban}"`),
    'invalid input syntax for type integer: *** (code 22P02)',
  ],
  'Knex on mysql2': [
    mysql('ER_DUP_ENTRY', duplicateEntry, `${knexSql} - ${duplicateEntry}`),
    entryText,
  ],
  'Knex, a lost connection': [
    errorOf(`${knexSql} - Connection terminated unexpectedly`),
    'Connection terminated unexpectedly',
  ],
  'Knex, an error of Settee': [
    Object.assign(new SetteeError('SETTEE_X', true, 'held'), { message: `${knexSql} - held` }),
    'held',
  ],
  Prisma: [
    prisma('Unique constraint failed', {
      name: 'PrismaClientKnownRequestError',
      code: 'P2002',
      meta: {
        driverAdapterError: errorOf('UniqueConstraintViolation', {
          cause: { originalCode: '23505', originalMessage: duplicateMessage, detail: iban },
        }),
      },
    }),
    `Unique constraint failed: ${duplicateMessage} (code P2002, code 23505)`,
  ],
  'Prisma, invalid arguments': [
    prisma('Argument `id` is missing.', { name: 'PrismaClientValidationError' }),
    'Argument `id` is missing.',
  ],
  'Prisma, its Rust engine': [
    prisma(
      `PostgresError { code: "23514", message: "violates check constraint \\"c\\"", detail: Some("${iban}") }`,
      { name: 'PrismaClientUnknownRequestError' },
    ),
    'violates check constraint "c"',
  ],
  'a wrapper that repeats its cause': [
    errorOf(`payout: ${drizzle(duplicate).message}; retry`, { cause: drizzle(duplicate) }),
    `payout: ${duplicateMessage}; retry (code 23505, table "t")`,
  ],
  'a wrapper that repeats the detail': [errorOf(duplicateFields.detail), 'Key (iban)=***'],
  "an application's error code": [
    new SetteeError('SHOP_FAILED', false, 'not stored', { cause: drizzle(duplicate) }),
    `not stored: ${duplicateText}`,
  ],
  AggregateError: [
    new AggregateError([drizzle(duplicate), 'late'], 'all failed'),
    `all failed: late; ${duplicateText}`,
  ],
  SuppressedError: [
    new SuppressedError(errorOf('not closed'), duplicate, 'disposal'),
    `disposal: ${duplicateMessage}; not closed (code 23505, table "t")`,
  ],
}

for (const [name, [error, text]] of Object.entries(cases)) {
  test(`the text has the cause and no values: ${name}`, () => {
    const before = inspect(error, { depth: null })
    assert.equal(describeError(error), text)
    const others = [messageOf(error), describeEntry(error, { nested: [{ error }] })]
    assert.doesNotMatch(JSON.stringify(others), new RegExp(iban))
    assert.equal(inspect(error, { depth: null }), before)
  })
}

test('a process warning has the cause and no values', async (t) => {
  const { promise, resolve } = Promise.withResolvers<Error>()
  const onWarning = (one: Error): unknown => one.name === 'TestValues' && resolve(one)
  process.on('warning', onWarning)
  t.after(() => process.off('warning', onWarning))
  const cause = drizzle(duplicate)
  createProcessWarning('TestValues')(new Error('not stored', { cause }), { other: cause })
  const text = inspect(await promise, { maxStringLength: null })
  assert.match(text, /t_pkey/)
  assert.doesNotMatch(text, new RegExp(iban))
})

test('other messages stay as they are', () => {
  for (const text of [
    'update "orders" failed - try again',
    'UPDATE t SET a = a - fee WHERE id = 1',
    `user 'ann' has no "gold" card 4111`,
    'failed to update order set to PAID - retry later',
    'please select an item from cart where possible - the order stays open',
  ]) {
    assert.equal(describeError(errorOf(text, { code: '40001', query: 'ann' })), text)
  }
  assert.equal(describeError(errorOf('declined', { cause: { iban } })), 'declined')
})

test("a user's long text in a message is not searched for statements to its end", () => {
  const text = ` - ${'select '.repeat(600_000)}${'Key ('.repeat(1_000_000)}`
  const before = process.threadCpuUsage()
  assert.ok(messageOf(errorOf(text)) === text)
  // A search of the whole text takes about four seconds.
  assert.ok(process.threadCpuUsage(before).user < 500_000)
  const long = `${knexSql}, "c" = '${'a'.repeat(100_000)}' - the pool is closed`
  assert.equal(messageOf(errorOf(long)), 'the pool is closed')
})

test('the root cause survives long chains, cycles and long messages', () => {
  let chain = errorOf('disk full')
  for (let i = 0; i < 500; i++) chain = errorOf(`level ${i}`, { cause: chain })
  assert.equal(describeError(chain), 'level 499: disk full')
  const cycle = errorOf('outer')
  cycle.cause = errorOf('inner', { cause: cycle })
  assert.equal(describeError(cycle), 'outer: inner')
  const endless = (): object => ({
    message: 'again',
    get cause() {
      return endless()
    },
  })
  assert.equal(describeError(endless()), 'again')
  const text = describeError(errorOf('😀'.repeat(1e6), { cause: duplicate }), 300)
  assert.ok(text.length <= 300 && text.isWellFormed() && text.endsWith(duplicateText), text)
})

test('any thrown value gives printable text without secrets', () => {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  const unreadable = { get: () => assert.fail('unreadable') }
  const thrown: readonly (readonly [unknown, string])[] = [
    [undefined, 'undefined'],
    [7n, '7'],
    [proxy, 'the thrown value cannot be read'],
    [errorOf('outer', { cause: proxy }), 'outer'],
    [Object.defineProperties(errorOf('x'), { cause: unreadable, code: unreadable }), 'x'],
    [{ error: drizzle(undefined) }, '{"error":"a query has failed"}'],
    [errorOf('a\u001b[2J\u202e', { cause: 'redis://u:pw@h' }), 'a [2J\\u202e: redis://u:***@h'],
  ]
  for (const [error, text] of thrown) assert.equal(describeError(error), text)
})

test('an error of Settee keeps its whole message when Prisma wraps it', () => {
  const message =
    'a change to table "public.User" was refused; run:\nCREATE TABLE a;\nCREATE INDEX b;'
  const fields = { name: 'PrismaClientKnownRequestError', code: 'SETTEE_TX_UNSUPPORTED_SQL' }
  for (const call of [
    ':\n\n\n',
    ` in\n/app/server.ts:9:5\n\n  8 const iban = '${iban}'\n→ 9 await prisma.t.create(\n`,
  ]) {
    const error = errorOf(`\nInvalid \`prisma.t.create()\` invocation${call}${message}`, fields)
    assert.equal(describeError(error), `${message} (code ${fields.code})`)
  }
})
