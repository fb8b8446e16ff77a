/** The undo log of one changed row as a template, which a database fills in with SQL. */
import { encodeUndoLog, type SeataNamespace } from './jackson-codec.ts'
import type { Field, StatementUndoLog, TableRecords } from './undo-log.ts'

export interface LogShape extends Pick<StatementUndoLog, 'sqlType' | 'tableName'> {
  /** The fields of each image. */
  readonly fields: readonly Omit<Field, 'value'>[]
}

/** No database allows this character in a name. */
const gap = '\0'
const gapJson = JSON.stringify(gap)

/**
 * Returns the texts around the gaps. Each gap takes one JSON value: the xid, the branch id, each
 * field of the before image (not for INSERT), and each field of the after image (not for DELETE).
 */
export function createLogTemplate(
  { sqlType, tableName, fields }: LogShape,
  namespace: SeataNamespace,
): readonly string[] {
  const value = { javaType: 'java.lang.String', text: gap } as const
  const row = { fields: fields.map((field) => ({ ...field, value })) }
  const imageOf = (isEmpty: boolean): TableRecords => ({ tableName, rows: isEmpty ? [] : [row] })
  const [beforeImage, afterImage] = [imageOf(sqlType === 'INSERT'), imageOf(sqlType === 'DELETE')]
  const statements = [{ sqlType, tableName, beforeImage, afterImage }]
  return encodeUndoLog({ xid: gap, branchId: 0, statements }, namespace)
    .replace('"branchId":0', `"branchId":${gapJson}`)
    .split(gapJson)
}
