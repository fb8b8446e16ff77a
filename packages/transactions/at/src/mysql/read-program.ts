/** Reads the definitions of triggers, stored routines and views from the server. */
import { errnoOf, queryCatalog, textOf, type MysqlSession } from '@settee/drivers/internal/mysql'
import { isSetteeError } from '@settee/kit/internal'
import { quoteName } from './column-types.ts'
import { analyzeProgram, type RoutineCall, type StoredProgram } from './stored-program.ts'

export const readRoutineRemedy =
  'let this user read its body, with GRANT SHOW_ROUTINE ON *.* on MySQL, or GRANT SELECT ON mysql.proc on MariaDB'

const routineSql = `SELECT 1 FROM information_schema.ROUTINES
WHERE ROUTINE_TYPE = ? AND ROUTINE_SCHEMA = ? AND ROUTINE_NAME = ?`

const builtIn: StoredProgram = {
  writesTables: false,
  names: [],
  assigns: [],
  variables: [],
  readsClock: false,
  signals: 'never',
  calls: [],
}

/**
 * Undefined if the user cannot read the routine's body. Its declaration proves nothing, because the
 * server does not enforce READS SQL DATA or NO SQL.
 */
export async function readRoutine(
  session: MysqlSession,
  schema: string,
  call: RoutineCall,
): Promise<StoredProgram | undefined> {
  const [row] = await queryCatalog(session, routineSql, [call.type, schema, call.name])
  if (row === undefined) return (await isBuiltIn(session, call)) ? builtIn : undefined
  return readProgram(session, call.type, schema, call.name)
}

/** Words that are not reserved, and are followed by a parenthesis without being a function. */
const syntaxWords = /^(?:against|any|bit|columns|datetime|do|enum|nchar|nvarchar|some|text|until)$/i

/** MariaDB recognises their constructors only by the right number of arguments. */
const geometryTypes = /^(?:(?:multi)?(?:point|linestring|polygon)|geometrycollection)$/i

/**
 * The catalog lists neither built-in functions nor those that the user has no privilege on. The
 * server tells them apart when it prepares a call, which does not run the function.
 */
async function isBuiltIn(
  session: MysqlSession,
  { type, schema, name }: RoutineCall,
): Promise<boolean> {
  if (type === 'PROCEDURE' || schema !== undefined || !/^\w+$/.test(name)) return false
  if (syntaxWords.test(name) || geometryTypes.test(name)) return true
  try {
    await session.run(`PREPARE settee_call FROM 'SELECT ${name}()'`)
    await session.run('DEALLOCATE PREPARE settee_call')
    return true
  } catch (error) {
    if (errnoOf(error) === undefined) throw error
    return wrongArgumentErrors.has(errnoOf(error)!)
  }
}

/** A syntax error, and a wrong number of arguments for a built-in function. */
const wrongArgumentErrors: ReadonlySet<number> = new Set([1064, 1582])

/**
 * Uses SHOW CREATE, because information_schema drops the escapes of a body's strings.
 * @returns undefined if the user may not read the body, or the lexer cannot.
 */
export async function readProgram(
  session: MysqlSession,
  type: string,
  schema: string,
  name: string,
): Promise<StoredProgram | undefined> {
  try {
    const { rows } = await session.run(
      `SHOW CREATE ${type} ${quoteName(schema)}.${quoteName(name)}`,
    )
    const [, second = '', third] = rows[0]!.map(textOf)
    // The server prints a view in the session's mode. The parenthesis marks the start of its body.
    const [sqlMode, definition] =
      type === 'VIEW' ? [await readSqlMode(session), `( ${second}`] : [second, third]
    return definition ? analyzeProgram(definition, sqlMode) : undefined
  } catch (error) {
    const isLexerError = isSetteeError(error) && error.code.startsWith('SETTEE_SQL_')
    if (isLexerError || privilegeErrors.has(errnoOf(error) ?? 0)) return undefined
    throw error
  }
}

async function readSqlMode(session: MysqlSession): Promise<string> {
  return textOf((await session.run('SELECT @@sql_mode')).rows[0]![0]!) ?? ''
}

/** Access denied, to a table or for want of a privilege, and a routine that is hidden. */
const privilegeErrors: ReadonlySet<number> = new Set([1142, 1227, 1305, 1345])
