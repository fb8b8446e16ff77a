/**
 * The real XA protocol on a database model. A prepared branch is a row that survives every crash
 * and holds the branch's uncommitted posting and proof.
 */
import { BranchStatus, BranchType } from '@settee/tx/internal/protocol'
import { XaResource, type XaBranch, type XaDatabase } from '@settee/xa/internal'
import type { ResourceHost } from '../../src/client/resource.ts'
import type { Row } from './database.ts'
import {
  inLocalTransaction,
  lockTimeoutMs,
  post,
  stumble,
  type Place,
  type RunLeg,
} from './local-work.ts'

const preparedKey = ({ xid, branchId }: XaBranch): string => `xa/${xid}/${branchId}`
const proofKey = ({ xid, branchId }: XaBranch): string => `proof/${xid}/${branchId}`
const endingOf = (row: Row | undefined) => (row?.kind === 'proof' ? row.ending : undefined)

export function addXaResource(resources: ResourceHost, place: Place): RunLeg {
  const resourceId = `xa-${place.database.name}`
  const resource = new XaResource(databaseAt(place), {
    ...resources,
    resourceId,
    proofDays: 7,
    isFinished: async () => false,
  })
  resources.add(resource)
  return async (xid, delta) => {
    const prepare = (branch: XaBranch) =>
      inLocalTransaction(place, async (local) => {
        await stumble(place)
        if (await local.lock(proofKey(branch), lockTimeoutMs)) throw new Error('its proof is taken')
        local.write(preparedKey(branch), { kind: 'xa', delta })
        return true
      })
    await resource.prepare(await resource.register(xid), { prepare, discard: async () => {} })
  }
}

/** A model of Seata's client, which reads no proof: its XAER_NOTA may mean "ended before" as well as "not yet". */
export function addJavaXaResource(resources: ResourceHost, place: Place): RunLeg {
  const names = { resourceId: `java-xa-${place.database.name}`, branchType: BranchType.XA }
  const database = databaseAt(place)
  resources.add({
    ...names,
    commitBranch: async (xid, branchId) =>
      (await database.end({ xid, branchId }, 'committed'))
        ? BranchStatus.PhaseTwo_Committed
        : BranchStatus.PhaseTwo_CommitFailed_XAER_NOTA_Retryable,
    rollbackBranch: async (xid, branchId) =>
      (await database.end({ xid, branchId }, 'rolled back'))
        ? BranchStatus.PhaseTwo_Rollbacked
        : BranchStatus.PhaseTwo_RollbackFailed_XAER_NOTA_Retryable,
    deleteUndoLogs: async () => {},
    close: async () => {},
  })
  return async (xid, delta) => {
    const locks = { lockKeys: '', lockWaitMs: 0, holdsRowLocks: true }
    const branchId = await resources.port.registerBranch({ xid, ...names, ...locks })
    await inLocalTransaction(place, (local) =>
      local.insert(preparedKey({ xid, branchId }), { kind: 'xa', delta }, lockTimeoutMs),
    )
  }
}

function databaseAt(place: Place): XaDatabase {
  const select = (key: string) => inLocalTransaction(place, (local) => local.select(key))
  return {
    end: (branch, ending) =>
      inLocalTransaction(place, async (local) => {
        const row = await local.find(preparedKey(branch), lockTimeoutMs)
        if (row?.kind !== 'xa') return false
        await local.lock(proofKey(branch), lockTimeoutMs)
        local.write(preparedKey(branch), undefined)
        if (ending === 'rolled back') return true
        await post(local, 'xa', row.delta)
        local.write(proofKey(branch), { kind: 'proof', ending })
        return true
      }),
    claim: (branch, wanted) =>
      inLocalTransaction(place, async (local) => {
        const ending = endingOf(await local.lock(proofKey(branch), lockTimeoutMs)) ?? wanted
        if ((await local.select(preparedKey(branch))) !== undefined) return undefined
        local.write(proofKey(branch), { kind: 'proof', ending })
        return ending
      }),
    read: async (branch) => endingOf(await select(proofKey(branch))),
    isPrepared: async (branch) => (await select(preparedKey(branch))) !== undefined,
    // This model has no orphan watch that cleans up after the protocol, and proof rows never
    // expire.
    listPrepared: async () => [],
    listExpired: async () => [],
    forget: async () => {},
    close: async () => {},
  }
}
