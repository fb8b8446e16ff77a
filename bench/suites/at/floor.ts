/**
 * The floor of an UPDATE in AT mode on PostgreSQL: the lock comes first, and then one prepared
 * statement checks the table's version, changes the row and stores its old and new text. The program
 * encodes and decodes nothing, and cannot roll back.
 *
 * ```
 * begin and register → WITH … UPDATE … INSERT undo_log → commit      later: DELETE undo_log
 * ```
 */
import { once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type pg from 'pg'
import { startEchoFloor } from '@settee/bench/echo-floor'

const frame = Buffer.alloc(64)
/** The same as between AT mode's deletions. */
const deletionPauseMs = 20

export interface Floor {
  update(id: number): Promise<void>
  close(): Promise<void>
}

/** @param updateSql the UPDATE of `account`. It ends with its condition, in which `$1` is the row's id. */
export async function startFloor(pool: pg.Pool, folder: string, updateSql: string): Promise<Floor> {
  const versionSql = "SELECT xmin FROM pg_class WHERE oid = 'account'::regclass"
  const version = (await pool.query<{ xmin: string }>(versionSql)).rows[0]!.xmin
  const changeSql = `
    WITH changed AS (
      ${updateSql} AND (${versionSql}) = '${version}' RETURNING old::text || new::text AS images
    )
    INSERT INTO undo_log (branch_id, xid, context, rollback_info, log_status, log_created, log_modified)
    SELECT $2, 'floor', '', convert_to(images, 'UTF8'), 0, now(), now() FROM changed`
  const coordinator = await connectCoordinator(folder)
  const committed: number[] = []
  let lastBranchId = 0
  let deletion: Promise<void> | undefined

  async function deleteCommitted(): Promise<void> {
    while (committed.length > 0) {
      const text = "DELETE FROM undo_log WHERE xid = 'floor' AND branch_id = ANY ($1)"
      await pool.query(text, [committed.splice(0)])
      await Promise.all([coordinator.call(), sleep(deletionPauseMs)])
    }
    deletion = undefined
  }

  return {
    async update(id) {
      const branchId = ++lastBranchId
      await coordinator.call()
      const { rowCount } = await pool.query({
        name: 'floor',
        text: changeSql,
        values: [id, branchId],
      })
      if (rowCount !== 1) throw new Error(`The floor has not changed the row ${id}.`)
      await coordinator.call()
      committed.push(branchId)
      deletion ??= deleteCommitted()
    },
    async close() {
      await deletion
      await coordinator.close()
    },
  }
}

/** The calls of one turn of the event loop share a write. */
async function connectCoordinator(
  folder: string,
): Promise<{ call(): Promise<void>; close(): Promise<void> }> {
  const child = await startEchoFloor(join(folder, 'floor'), {
    flush: 'fdatasync',
    waitsIn: 'event loop',
  })
  const socket = connect({ host: '127.0.0.1', port: Number(child.ready), noDelay: true })
  await once(socket, 'connect')
  const waiting: (() => void)[] = []
  let unreadBytes = 0
  socket.on('data', (bytes: Buffer) => {
    for (unreadBytes += bytes.length; unreadBytes >= frame.length; unreadBytes -= frame.length) {
      waiting.shift()!()
    }
  })
  const uncork = (): void => socket.uncork()
  return {
    call: () =>
      new Promise((resolve) => {
        waiting.push(resolve)
        if (socket.writableCorked === 0) {
          socket.cork()
          setImmediate(uncork)
        }
        socket.write(frame)
      }),
    async close() {
      await once(socket.end(), 'close')
      await child.stop()
    },
  }
}
