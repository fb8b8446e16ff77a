/**
 * Settee's additions to Seata's protocol for the plain reads of a transaction. @format
 *
 *     BranchRegister    applicationData starts with the field `reads`, which is not stored
 *     GlobalLockQuery   the same, without lock keys
 *     GlobalCommit      extraData starts with a line that has this field
 *
 * A GlobalLockQuery that ends with `blockedData` names rows for which a statement is waiting instead.
 *
 * If a read may have seen a change that is rolled back, the coordinator refuses the request with
 * LockableCheckFailed and lists the suspects. Only the client knows when exactly it has read, so it
 * decides, and repeats the request with `checkedAt` if it has cleared them all. Times are ages,
 * because the two clocks differ. A coordinator of release 0.4.0 ignores the field.
 */
import { parseFields } from './json-fields.ts'

/** Stands for every table of a resource, or for every column of a table. */
export const anyName = '*'

/** Stands for every key with a character beyond ASCII, which a collation may take for another. */
export const anyNonAsciiKey = '\u0000'

export function isNonAscii(key: string): boolean {
  return /[^ -~]/.test(key)
}

/** The rows of one table on which the result of a statement depends. */
export interface ReadRows {
  readonly resourceId: string
  /** Identifies the database under any resource id; see `databaseOf`. Empty if it is unknown. */
  readonly database: string
  /** As in lock keys. A name without a schema stands for the tables of all schemas. */
  readonly table: string
  /** The lock keys of the rows; undefined for the whole table. */
  readonly keys: readonly string[] | undefined
  /**
   * Set if a condition has chosen `keys`. Any other row counts too if it was deleted, or changed in
   * one of these columns, because it might otherwise have been part of the result.
   */
  readonly conditionColumns: readonly string[] | undefined
}

export interface SentRead extends ReadRows {
  readonly endedAgoMs: number
}

export interface SentReads {
  readonly reads: readonly SentRead[]
  /** The client has cleared the rollbacks that ended before this time of the coordinator. */
  readonly checkedAt: number
  /** The commit will carry these reads again, so their dependencies need not be stored. */
  readonly isEarly?: true | undefined
}

/** A rollback of rows that a read depends on. It is harmless if it ended before the read began. */
export interface Suspect {
  readonly readIndex: number
  /** Empty if the entry stands for several rollbacks, or for unknown ones. */
  readonly xid: string
  readonly branchId: number
  /** At least this long ago; 0 if the rollback has not ended. */
  readonly endedAgoMs: number
}

export interface Suspects {
  readonly checkedAt: number
  readonly suspects: readonly Suspect[]
}

/** The most reads in one request. The suspects of all of them fit into one response. */
export const maxSentReads = 64

export const blockedData = '{"isBlocked":true}'

const fieldStart = '{"reads":'
const fieldEnd = '],"checkedAt":'

/** Returns a JSON object. */
export function encodeReads({ reads, checkedAt, isEarly }: SentReads): string {
  const lists = reads.map((one) => [
    one.resourceId,
    one.database,
    one.table,
    one.endedAgoMs,
    one.keys,
    one.conditionColumns,
  ])
  return JSON.stringify({ reads: lists, checkedAt, isEarly })
}

/** Puts the fields of `encodedReads` before those of the JSON object `applicationData`. */
export function prependReads(encodedReads: string, applicationData: string): string {
  return `${encodedReads.slice(0, -1)},${applicationData.slice(1)}`
}

export function hasReads(text: string): boolean {
  return text.startsWith(fieldStart)
}

/**
 * Splits applicationData or extraData. No JSON string contains `fieldEnd`, whose quotes it would escape.
 * @returns undefined if the reads are malformed.
 */
export function splitReads(text: string): (SentReads & { readonly rest: string }) | undefined {
  const end = text.indexOf(fieldEnd)
  const [tail, checkedAt, early, separator] =
    /^(\d+)(,"isEarly":true)?(,|\}\n?)/.exec(text.slice(end + fieldEnd.length)) ?? []
  if (end === -1 || tail === undefined) return undefined
  const { reads: lists } = parseFields(`${text.slice(0, end)}]}`)
  if (!Array.isArray(lists) || lists.length > maxSentReads || !lists.every(isRead)) return undefined
  const rest = text.slice(end + fieldEnd.length + tail.length)
  return {
    reads: lists.map(([resourceId, database, table, endedAgoMs, keys, conditionColumns]) => ({
      resourceId,
      database,
      table,
      endedAgoMs,
      keys: keys ?? undefined,
      conditionColumns: conditionColumns ?? undefined,
    })),
    checkedAt: Number(checkedAt),
    isEarly: early === undefined ? undefined : true,
    rest: separator === ',' ? `{${rest}` : rest,
  }
}

type ReadList = [string, string, string, number, string[] | null, string[] | null]

function isRead(list: unknown): list is ReadList {
  if (!Array.isArray(list) || list.length !== 6 || typeof list[3] !== 'number') return false
  return isTexts(list.slice(0, 3)) && list.slice(4).every((one) => one === null || isTexts(one))
}

function isTexts(value: unknown): boolean {
  return Array.isArray(value) && value.every((one) => typeof one === 'string')
}

export function encodeSuspects({ checkedAt, suspects }: Suspects): string {
  const lists = suspects.map((one) => [one.readIndex, one.xid, one.branchId, one.endedAgoMs])
  return JSON.stringify({ suspects: lists, checkedAt })
}

/** Returns undefined for the message of any other refusal. */
export function decodeSuspects(message: string): Suspects | undefined {
  const fields = parseFields(message) as {
    suspects?: [number, string, number, number][]
    checkedAt: number
  }
  if (fields.suspects === undefined) return undefined
  const suspects = fields.suspects.map(([readIndex, xid, branchId, endedAgoMs]) => ({
    readIndex,
    xid,
    branchId,
    endedAgoMs,
  }))
  return { suspects, checkedAt: fields.checkedAt }
}

/**
 * The field `changes` of an AT branch's applicationData: for each table, the columns that the branch
 * has updated. They are `anyName` if it has deleted rows, and none if it has only inserted rows.
 */
export type ChangedColumns = Readonly<Record<string, readonly string[]>>

/** Returns undefined for a branch of a client that does not send the field. */
export function readChangedColumns(applicationData: string): ChangedColumns | undefined {
  const { changes } = parseFields(applicationData)
  const isValid =
    typeof changes === 'object' && changes !== null && Object.values(changes).every(isTexts)
  return isValid ? (changes as ChangedColumns) : undefined
}

const dependencyStart = '{"dependsOn":'

/**
 * The applicationData of a branch that only stores on which transactions its own depends. The other
 * fields make it a placeholder.
 */
export function encodeDependencies(xids: readonly string[]): string {
  return JSON.stringify({ dependsOn: xids, autoCommit: true, lockWaitMs: 0 })
}

/** Returns undefined for the applicationData of any other branch. */
export function decodeDependencies(applicationData: string): readonly string[] | undefined {
  if (!applicationData.startsWith(dependencyStart)) return undefined
  const { dependsOn } = parseFields(applicationData)
  return isTexts(dependsOn) ? (dependsOn as string[]) : undefined
}
