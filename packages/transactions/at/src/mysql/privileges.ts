/**
 * Determines which catalog entries the user can see. The server lists triggers and tables only to
 * users with privileges on them, so an empty list does not prove that no trigger or table exists.
 */
import { errnoOf, queryCatalog, type MysqlSession } from '@settee/drivers/internal/mysql'

export interface Visibility {
  /** Whether the user can see the triggers of the table. */
  readonly seesTriggers: boolean
  /** Whether the user can see every table of the schema, and thus their foreign keys. */
  readonly seesAllTables: boolean
}

export async function readVisibility(
  session: MysqlSession,
  schema: string,
  table: string,
): Promise<Visibility> {
  let lines: readonly string[]
  try {
    lines = (await queryCatalog(session, 'SHOW GRANTS', [])).map(([line]) => String(line))
  } catch (error) {
    if (errnoOf(error) === undefined) throw error
    // A server without grant tables shows everything to every user.
    const hasNoGrantTables = errnoOf(error) === noGrantTables
    return { seesTriggers: hasNoGrantTables, seesAllTables: hasNoGrantTables }
  }
  const { isMariadb } = await session.state()
  return visibilityOf(lines, schema, table, isMariadb)
}

const noGrantTables = 1290

/** @param lines the output of SHOW GRANTS, including that of the active roles. */
export function visibilityOf(
  lines: readonly string[],
  schema: string,
  table: string,
  isMariadb: boolean,
): Visibility {
  const grants = lines.flatMap((line) => parseGrant(line, schema, table) ?? [])
  const hasPrivilege = (privilege: RegExp, isSchemaWide: boolean): boolean => {
    const matchingGrants = grants.filter(
      (one) => privilege.test(one.privileges) && (one.isSchemaWide || !isSchemaWide),
    )
    return matchingGrants.length > 0 && matchingGrants.every(({ isGranted }) => isGranted)
  }
  const onlyReads =
    hasPrivilege(/\bSELECT\b/, false) && !hasPrivilege(/\b(?:INSERT|UPDATE|DELETE)\b/, false)
  return {
    // MariaDB shows triggers to every user who may change the table.
    seesTriggers:
      (isMariadb && !onlyReads) || hasPrivilege(/\b(?:ALL PRIVILEGES|TRIGGER)\b/, false),
    // The SELECT privilege is not enough to see foreign keys.
    seesAllTables: hasPrivilege(/\b(?:ALL PRIVILEGES|INSERT|UPDATE|DELETE|REFERENCES)\b/, true),
  }
}

interface Grant {
  readonly privileges: string
  /** Whether the grant covers all tables of the schema. */
  readonly isSchemaWide: boolean
  /** False for a partial REVOKE, which excludes a schema from a global privilege. */
  readonly isGranted: boolean
}

/** Parses a line of SHOW GRANTS; undefined if it does not apply to the table. */
function parseGrant(line: string, schema: string, table: string): Grant | undefined {
  const match =
    /^(GRANT|REVOKE) (.+?) ON (?:TABLE )?(\*|`(?:[^`]|``)*`)\.(\*|`(?:[^`]|``)*`) (?:TO|FROM) /.exec(
      line,
    )
  if (match === null) return undefined
  const [, verb, privileges = '', inSchema = '', onTable = ''] = match
  const isSchemaWide = onTable === '*'
  if (inSchema !== '*' && !patternOf(inSchema, isSchemaWide).test(schema)) return undefined
  if (!isSchemaWide && !patternOf(onTable, false).test(table)) return undefined
  return { privileges, isSchemaWide, isGranted: verb === 'GRANT' }
}

/** @param hasWildcards whether `_` and `%` are wildcards, as in a grant on a whole schema. */
function patternOf(quoted: string, hasWildcards: boolean): RegExp {
  const name = quoted.slice(1, -1).replaceAll('``', '`')
  const parts = Array.from(name.matchAll(/\\([_%])|([_%])|[^]/g), ([char, escaped, wildcard]) => {
    if (!hasWildcards || wildcard === undefined) return (escaped ?? char).replace(/\W/, '\\$&')
    return wildcard === '_' ? '.' : '.*'
  })
  return new RegExp(`^${parts.join('')}$`, 'is')
}

/** No privilege on a table, or on a column. */
export const accessErrors: ReadonlySet<number> = new Set([1142, 1143])
