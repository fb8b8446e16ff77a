/**
 * Reads the triggers of MySQL or MariaDB. The catalog omits without an error what the
 * login may not see, so the login's privileges are read too.
 */
import { readLogic, type LogicByTable } from '../core/logic.ts'
import { triggerBodyOf } from '../core/routine-code.ts'
import type { RunSql } from '../engine/components.ts'
import type { Cell } from '../engine/ports.ts'

const triggersSql = `
  SELECT EVENT_OBJECT_TABLE, 'trigger', CONCAT('the trigger "', TRIGGER_NAME, '"'), EVENT_MANIPULATION, ACTION_STATEMENT, TRIGGER_NAME
  FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = DATABASE() AND TRIGGER_NAME NOT LIKE 'settee_move_%'`
const tablesSql = `SELECT TABLE_NAME, DATABASE(), CURRENT_USER() FROM information_schema.TABLES
  WHERE TABLE_SCHEMA = DATABASE() AND TABLE_TYPE <> 'VIEW'`
const namePattern = '(\\*|[`"](?:[^`"]|``)+[`"]|\\w+)'
const grantPattern = new RegExp(`^GRANT (.+?) ON ${namePattern}\\.${namePattern} TO `)

export async function readMysqlLogic(run: RunSql): Promise<LogicByTable> {
  const triggers: (readonly Cell[])[] = []
  for (const row of await run(triggersSql)) triggers.push(await withExactCode(row, run))
  // Unlike the catalog's tables, SHOW GRANTS includes the privileges of active roles.
  const grants = (await run('SHOW GRANTS')).map(([line]) => line!)
  const triggered = new Set(triggers.map(([table]) => table))
  const hidden = (await run(tablesSql)).flatMap(([table, database, account]) => {
    const has = (privilege: string): boolean =>
      grants.some((line) => isGranted(line, privilege, database!, table!))
    // Without EXECUTE, a routine that a trigger calls would look like a built-in function.
    if (has('TRIGGER') && (has('EXECUTE') || !triggered.has(table))) return []
    const grantee = account!.replace(/^(.*)@(.*)$/, "'$1'@'$2'")
    const remedy = `run GRANT TRIGGER, EXECUTE ON \`${database}\`.* TO ${grantee} on each shard`
    return [[table!, 'hidden', 'the triggers', 'insert update delete', remedy]]
  })
  return readLogic([...hidden, ...triggers])
}

/** The catalog prints string literals without their escapes, so their ends cannot be found. */
async function withExactCode(row: readonly Cell[], run: RunSql): Promise<readonly Cell[]> {
  const [code, name] = row.slice(4)
  if (!/['"]/.test(code ?? '')) return row
  const [definition] = await run(`SHOW CREATE TRIGGER \`${name!.replaceAll('`', '``')}\``)
  return row.with(4, triggerBodyOf(definition![2]!))
}

function isGranted(line: string, privilege: string, database: string, table: string): boolean {
  const [, privileges = '', ...names] = grantPattern.exec(line) ?? []
  if (!privileges.split(', ').some((one) => one === privilege || one === 'ALL PRIVILEGES'))
    return false
  const [databases, tables] = names.map((name) => name.replaceAll(/^[`"]|[`"]$/g, ''))
  const pattern = databases!.replaceAll(/\\?./gsu, (part) =>
    /^[%*]$/.test(part) ? '.*' : part === '_' ? '.' : RegExp.escape(part.replace(/^\\/, '')),
  )
  return new RegExp(`^${pattern}$`, 'i').test(database) && (tables === '*' || tables === table)
}
