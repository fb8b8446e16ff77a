/** Takes the place of `sql-engine.ts`: sends the calls of an engine through the real connection. */
import type { Engine } from '../../src/core/engine.ts'
import type { DatabaseOwner } from '../../src/server/database/owner.ts'
import { EngineConnection } from '../../src/server/engine/connection.ts'
import { engineOver } from '../../test/support/core/tables.ts'
import { journalName, timeoutMs } from './world.ts'

const leaseCalls: ReadonlySet<keyof Engine> = new Set([
  'readLease',
  'claim',
  'beat',
  'resign',
  'setAddress',
])
const checkpointTimeoutMs = 30_000

export function openEngine(
  owner: DatabaseOwner,
  user: 'member' | 'checkpoint',
  nodeId: string,
): Engine {
  const connection = new EngineConnection(owner, {
    kind: user === 'member' ? 'log' : 'checkpoint',
    timeoutMs: user === 'member' ? timeoutMs : checkpointTimeoutMs,
    subject: user,
    isExclusive: false,
  })
  const engine = engineOver({
    async read(name, select) {
      const { rows } = await connection.query('READ', [select], leaseCalls.has(name))
      return rows[0]!['result'] as ReturnType<typeof select>
    },
    async write(write) {
      const { count } = await connection.query('WRITE', [write, nodeId], leaseCalls.has(write.name))
      return count > 0
    },
    close: () => connection.close(),
  })
  return {
    ...engine,
    reserve: (onReady) => connection.reserve(onReady),
    hasServerChanged: () => connection.hasServerChanged(),
    async readLease(number) {
      const view = await engine.readLease(number)
      owner.noteProgress(journalName, {
        epoch: view.epoch,
        last: Math.max(view.acknowledged, view.last - 1),
      })
      return view
    },
    async append(fence, batch) {
      const isStored = await engine.append(fence, batch)
      if (isStored) owner.noteProgress(journalName, { epoch: fence.epoch, last: batch.number })
      return isStored
    },
  }
}
