/**
 * The two compound statements around an UPDATE that takes its global lock first. The first begins
 * the transaction, locks the row, checks the guards and keeps the before image in a user variable.
 * The second writes the undo log and commits.
 */
import { commitSql } from '@settee/drivers/internal/mysql'
import { createLogTemplate } from '../../undo/log-template.ts'
import { undoContext } from '../../undo/undo-context.ts'
import { quoteName, readExpression } from '../column-types.ts'
import type { AtEnvironment } from '../environment.ts'
import { sourceOf } from '../images.ts'
import { bareNameOf } from '../table-meta.ts'
import type { Column, Table } from '../table.ts'
import { buildTriggerQuery } from '../triggers.ts'
import { buildUndoInsert, undoTableSql } from '../undo-table.ts'
import { buildVersionQuery } from './table-version.ts'
import { bytesLiteral, invalidJsonPattern, valueJsonSql } from './value-json.ts'

export interface CompoundSql {
  /** Takes the key twice, the xid, the branch id and the table's version. */
  readonly lock: string
  /** Takes the xid, the branch id and the key. */
  readonly commit: string
}

/** The error numbers with which the statements give up before the COMMIT. */
export const missErrno = 31_001
export const changedTableErrno = 31_002

/** The ordinary path compresses a longer log. */
const maxLogBytes = 64 * 1024

const signal = (errno: number): string => `SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = ${errno}`
const miss = signal(missErrno)
const missOnError = `DECLARE EXIT HANDLER FOR SQLEXCEPTION, NOT FOUND ${miss}`

/** Undefined if SQL cannot write the values of one of the columns. */
export function buildCompoundSql(
  { limits, tables, undoNamespace, undoTable }: AtEnvironment,
  table: Table,
  columns: readonly Column[],
): CompoundSql | undefined {
  const sqlOf = ({ name }: Column): string => `t.${quoteName(name)}`
  const values = columns.map((column) => valueJsonSql(column.type, sqlOf(column)))
  if (values.includes(undefined)) return undefined
  const fields = columns.map(({ name, isPrimaryKey, type }) => ({
    name,
    isPrimaryKey,
    jdbcType: type.jdbcType,
  }))
  const [start, afterXid, afterBranch, ...texts] = createLogTemplate(
    { sqlType: 'UPDATE', tableName: table.name, fields },
    undoNamespace,
  ).map(bytesLiteral)
  const image = values.map((value, i) => (i === 0 ? value : `${texts[i - 1]}, ${value}`)).join(', ')
  const readImage = `SELECT CONCAT(X'', ${image}) INTO settee_image FROM ${sourceOf(table, true)}
    WHERE ${table.primaryKey.map((column) => `${sqlOf(column)} = ?`).join(' AND ')}`
  // The global lock names the stored key, which a collation may find under another spelling.
  const isExactKey = table.primaryKey.map((one) => `${readExpression(one.type, sqlOf(one))} = ?`)
  const undoSql = undoTableSql(undoTable.name, tables.database)
  const maxBytes = Math.min(maxLogBytes, limits.maxUndoLength)
  const hasText = columns.some(({ type }) => type.javaType === 'java.lang.String')
  // The read of the undo table takes the transaction's snapshot after the row lock, so it sees every
  // branch that has changed the row. It takes no gap lock, as it would under SERIALIZABLE.
  const lock = `BEGIN NOT ATOMIC
DECLARE settee_image LONGBLOB; DECLARE settee_is_late, settee_is_same BOOL;
BEGIN
  ${missOnError};
  SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; START TRANSACTION;
  SET STATEMENT lock_wait_timeout = 0 FOR ${readImage} AND ${isExactKey.join(' AND ')} FOR UPDATE SKIP LOCKED;
  SELECT EXISTS (SELECT 1 FROM ${undoSql} WHERE xid = ? AND branch_id >= ?),
    (${buildVersionQuery(table)}) <=> ? AND NOT EXISTS (${buildTriggerQuery(table.schema, bareNameOf(table), false)})
    INTO settee_is_late, settee_is_same;
END;
IF NOT settee_is_same THEN ${signal(changedTableErrno)}; END IF;
IF settee_is_late OR (LENGTH(settee_image) <= ${maxBytes}) IS NOT TRUE THEN ${miss}; END IF;
SET @settee_before = settee_image;
END`
  // Equal images do not show whether the rest of the condition has matched.
  const commit = `BEGIN NOT ATOMIC
DECLARE settee_xid VARCHAR(255) CHARSET utf8mb4 DEFAULT ?; DECLARE settee_branch BIGINT DEFAULT ?;
DECLARE settee_image, settee_log LONGBLOB;
BEGIN
  ${missOnError};
  ${readImage};
  SET settee_log = CONCAT(${start}, JSON_QUOTE(settee_xid), ${afterXid}, settee_branch, ${afterBranch},
    @settee_before, ${texts[columns.length - 1]}, settee_image, ${texts.at(-1)});
  IF (settee_image <> @settee_before AND LENGTH(settee_log) <= ${maxBytes}
    ${hasText ? `AND settee_log NOT REGEXP ${invalidJsonPattern}` : ''}) IS NOT TRUE THEN ${miss}; END IF;
  ${buildUndoInsert(undoSql, `settee_branch, settee_xid, '${undoContext}', settee_log, 0`)};
END;
${commitSql};
END`
  return { lock, commit }
}
