/**
 * Branches that lock first: the real client code, with a model of their self-committing statement.
 * The statement may reach the database seconds later, also after its client has given up or died.
 */
import type { LockFirst } from '@settee/at/internal'
import { sleep } from '@settee/kit'
import type { Chance } from '@settee/sim/chance'
import { SimulatedProcess } from '@settee/sim/simulated-process'
import type { BranchPort } from '@settee/tx/internal'
import { accountKey, balanceOf, undoKey, type Posting } from './at-resource.ts'
import { DatabaseError, type SimulatedDatabase, type UndoRow } from './database.ts'

export interface LockFirstPlace {
  readonly lockFirst: LockFirst
  readonly port: BranchPort
  readonly process: SimulatedProcess
  readonly database: SimulatedDatabase
  readonly chance: Chance
}

const responseTimeoutMs = 400
const lockTimeoutMs = 800

/** Resolves with false if the posting must take the ordinary path. */
export async function postLockFirst(
  place: LockFirstPlace,
  xid: string,
  posting: Posting,
): Promise<boolean> {
  const { lockFirst, port, database } = place
  const environment = { port, resourceId: database.name }
  const markerOf = (branchId: number | bigint): UndoRow => {
    return { kind: 'undo', xid, branchId: Number(branchId), changes: [], isRollbackMarker: true }
  }
  try {
    const result = await lockFirst.run(environment as unknown as Parameters<LockFirst['run']>[0], {
      xid,
      plan: {},
      lockKeys: `account:${posting.account}`,
      statement: 'UPDATE account',
      changes: {},
      run: ({ branchId }) => send(place, markerOf(branchId), posting),
      isDefiniteFailure: (error) => error instanceof DatabaseError && error.isCertain,
      fence: ({ branchId }) => writeMarker(place, markerOf(branchId)),
    })
    return result === true
  } catch (error) {
    // The application repeats a statement that has failed, so a late write would double it.
    if (error instanceof DatabaseError) return false
    throw error
  }
}

function send(place: LockFirstPlace, branch: UndoRow, posting: Posting): Promise<true | undefined> {
  const { clock, incarnation } = place.process
  return new Promise((resolve, reject) => {
    const timeout = new DatabaseError('no response', { isCertain: false })
    clock.after(responseTimeoutMs, () => reject(timeout))
    execute(place, branch, posting).then(
      (result) => place.process.isIn(incarnation) && resolve(result),
      (error: Error) => place.process.isIn(incarnation) && reject(error),
    )
  })
}

async function execute(
  { database, chance }: LockFirstPlace,
  branch: UndoRow,
  { account, delta }: Posting,
): Promise<true | undefined> {
  const backend = new SimulatedProcess('backend', database.queue)
  await sleep(chance.between(0, chance.pick([1, 1, 50, 3000])), backend.clock)
  // A guard of the statement does not hold.
  if (chance.happens(0.15)) return undefined
  const local = await database.begin(backend)
  try {
    const before = balanceOf(await local.lock(accountKey(account), 0))
    if (hasLaterBranch(database, branch)) return undefined
    const after = before + delta
    const row = { ...branch, changes: [{ account, before, after }], isRollbackMarker: false }
    local.write(accountKey(account), { kind: 'account', balance: after })
    await local.insert(undoKey(row.xid, row.branchId), row, lockTimeoutMs)
    await local.commit()
    return true
  } finally {
    await local.rollback()
  }
}

function hasLaterBranch({ rows }: SimulatedDatabase, { xid, branchId }: UndoRow): boolean {
  return rows
    .values()
    .some((row) => row.kind === 'undo' && row.xid === xid && row.branchId > branchId)
}

async function writeMarker({ database, process }: LockFirstPlace, marker: UndoRow): Promise<void> {
  const local = await database.begin(process)
  try {
    await local.insert(undoKey(marker.xid, marker.branchId), marker, lockTimeoutMs)
    await local.commit()
  } finally {
    await local.rollback()
  }
}
