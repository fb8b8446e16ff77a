/**
 * Sequelize's `findOrCreate` wraps its INSERT in a temporary function, so that a unique violation
 * does not abort the transaction. AT mode cannot see into that function, and PostgreSQL cannot
 * prepare a transaction that has created it. So the INSERT runs under a savepoint instead, and
 * Sequelize gets the row that the function would have returned.
 */
import { sqlState, type PgResult } from './pg-driver.ts'

export interface SequelizeInsert {
  /** The SET statement that Sequelize's option `searchPath` puts first. */
  readonly setSearchPath: string | undefined
  /** The plain INSERT, which returns the same columns as the function. */
  readonly text: string
  readonly columnNames: readonly string[]
}

const ending = ' FROM pg_temp.testfunc(); DROP FUNCTION IF EXISTS pg_temp.testfunc();'
const detailColumn = 'sequelize_caught_exception'
const identifier = String.raw`(?:(?:"[^"]*")+|[\w$\u0080-\uffff]+)`
const selectedColumn = new RegExp(String.raw`\(testfunc\.response\)\.(${identifier}), `, 'g')
const wrappedInsert = new RegExp(
  String.raw`^(?<setSearchPath>SET search_path to [^;]+;)?` +
    String.raw`CREATE OR REPLACE FUNCTION pg_temp\.testfunc\(` +
    String.raw`OUT response (?<table>${identifier}(?:\.${identifier})?), OUT ${detailColumn} text\) ` +
    String.raw`RETURNS RECORD AS (?<quote>\$func_\w+\$) ` +
    String.raw`BEGIN (?<insert>INSERT INTO \k<table> .*) RETURNING \* INTO response; ` +
    'EXCEPTION WHEN unique_violation THEN ' +
    `GET STACKED DIAGNOSTICS ${detailColumn} = PG_EXCEPTION_DETAIL; ` +
    String.raw`END \k<quote> LANGUAGE plpgsql; ` +
    String.raw`SELECT (?<selected>(?:${selectedColumn.source})+)testfunc\.${detailColumn}$`,
  's',
)

/** @returns undefined unless the text has exactly the form that Sequelize 6 generates. */
export function parseSequelizeInsert(text: unknown): SequelizeInsert | undefined {
  if (typeof text !== 'string' || !text.endsWith(ending)) return undefined
  const groups = wrappedInsert.exec(text.slice(0, -ending.length))?.groups
  if (groups === undefined) return undefined
  const { setSearchPath, insert, selected } = groups
  const columns = Array.from(selected!.matchAll(selectedColumn), (match) => match[1]!)
  return {
    setSearchPath,
    text: `${insert} RETURNING ${columns.join(', ')}, NULL::text AS ${detailColumn}`,
    columnNames: columns.map((column) =>
      column.startsWith('"') ? column.slice(1, -1).replaceAll('""', '"') : column.toLowerCase(),
    ),
  }
}

const savepoint = 'settee_find_or_create'
const uniqueViolation = '23505'
const textOid = 25

/** @param run runs a statement in the open transaction, as if the application had sent it. */
export async function runSequelizeInsert(
  { setSearchPath, text, columnNames }: SequelizeInsert,
  run: (text: string) => Promise<PgResult>,
): Promise<PgResult> {
  if (setSearchPath !== undefined) await run(setSearchPath)
  await run(`SAVEPOINT ${savepoint}`)
  let result: PgResult
  try {
    result = await run(text)
    // A trigger or ON CONFLICT DO NOTHING has skipped the row.
    if (result.rows.length === 0) result = buildRowOfNulls(columnNames, null)
  } catch (error) {
    if (sqlState(error) !== uniqueViolation) throw error
    await run(`ROLLBACK TO ${savepoint}`)
    result = buildRowOfNulls(columnNames, (error as { detail?: string }).detail ?? '')
  }
  await run(`RELEASE ${savepoint}`)
  return { ...result, command: 'SELECT' }
}

function buildRowOfNulls(columnNames: readonly string[], detail: string | null): PgResult {
  const fields = [...columnNames, detailColumn].map((name) => ({
    name,
    tableID: 0,
    dataTypeID: textOid,
    format: 'text',
  }))
  const row = [...columnNames.map(() => null), detail]
  return { command: 'SELECT', rowCount: 1, fields, rows: [row] }
}
