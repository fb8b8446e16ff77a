/**
 * Stores the result of a barrier's work in further rows of `settee_barrier`, so that the table needs
 * no migration and `forget` of every release deletes them. The text is split into parts:
 *
 *     id          SHA-256 of key and step name for the first part, and of `attempt` and the part's
 *                 number for the others, so that parts of different attempts never mix
 *     name        `result NUMBER COUNT BASE64URL`
 */
import { hash, randomUUID } from 'node:crypto'
import { refuseNewerMarker } from '@settee/kit/internal'
import { badOption, txError } from '../errors.ts'
import { labelOf, type BarrierCall } from './rule.ts'
import { dialects, type Statements } from './table.ts'

const maxResultBytes = 8 * 2 ** 20
/** 480 characters of the 512 in `name`. */
const partBytes = 360
const rowsPerStatement = 500
const insert = 'INSERT INTO settee_barrier (id, name, attempt, created_at) VALUES'

const firstIdOf = ({ key, name }: BarrierCall): string =>
  hash('sha256', JSON.stringify(['result', key, name]))
const partIdOf = (attempt: string, part: number): string =>
  hash('sha256', JSON.stringify(['part', attempt, part]))

/** Call this in the transaction of the work. */
export async function writeResult(sql: Statements, call: BarrierCall, text: string): Promise<void> {
  const bytes = Buffer.from(text)
  if (bytes.length > maxResultBytes) {
    throw badOption(
      `the result of "${labelOf(call.key, call.name)}" has ${bytes.length} bytes, but a barrier stores at most ${maxResultBytes}; its work was rolled back`,
    )
  }
  const count = Math.max(Math.ceil(bytes.length / partBytes), 1)
  const attempt = randomUUID()
  const now = dialects[sql.dialect].ago(0)
  const nameOf = (part: number): string =>
    `result ${part} ${count} ${bytes.toString('base64url', part * partBytes, (part + 1) * partBytes)}`
  const rowOf = (id: string, part: number): string =>
    `('${id}', '${nameOf(part)}', '${attempt}', ${now})`
  // An interrupted `forget` may have deleted the record of earlier work, but not its result.
  const onConflict =
    sql.dialect === 'mysql' ? 'ON DUPLICATE KEY UPDATE' : 'ON CONFLICT (id) DO UPDATE SET'
  await sql.run(
    `${insert} ${rowOf(firstIdOf(call), 0)} ${onConflict} name = '${nameOf(0)}', attempt = '${attempt}', created_at = ${now}`,
  )
  for (const parts of batchesOf(count))
    await sql.run(`${insert} ${parts.map((part) => rowOf(partIdOf(attempt, part), part)).join()}`)
}

/** @throws SETTEE_TX_BARRIER_NO_RESULT unless all parts exist. */
export async function readResult(sql: Statements, call: BarrierCall): Promise<string> {
  const select = (ids: readonly string[]) =>
    sql.select(`SELECT name, attempt FROM settee_barrier WHERE id IN ('${ids.join("', '")}')`)
  const [firstName = '', attempt = ''] = (await select([firstIdOf(call)]))[0] ?? []
  refuseNewerMarker('a row of settee_barrier', firstName)
  const count = Number(/^result 0 ([1-9]\d{0,4}) /.exec(firstName)?.[1] ?? 0)
  const names = [firstName]
  for (const parts of batchesOf(count))
    for (const [name = ''] of await select(parts.map((part) => partIdOf(attempt, part))))
      names.push(name)
  if (names.length !== count) {
    throw txError(
      'SETTEE_TX_BARRIER_NO_RESULT',
      `the work of "${labelOf(call.key, call.name)}" is done, but its result is missing: the call that did it stored none, or forget() has deleted it`,
    )
  }
  const parts = names.map((name) => name.split(' ')).sort((a, b) => Number(a[1]) - Number(b[1]))
  return Buffer.from(parts.map(([, , , data = '']) => data).join(''), 'base64url').toString()
}

/** Yields the numbers of all parts but the first. */
function* batchesOf(count: number): Generator<number[]> {
  for (let from = 1; from < count; from += rowsPerStatement)
    yield Array.from({ length: Math.min(rowsPerStatement, count - from) }, (_, i) => from + i)
}
