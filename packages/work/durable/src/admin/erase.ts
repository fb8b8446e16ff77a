/** Erases the data of all ended firings that have one id, in every partition that has owned it. */
import { bootError } from '@settee/boot/internal'
import { explainNotFound, finishErasure } from '@settee/boot/internal/archive'
import { isSetteeError } from '@settee/kit/internal'
import { formatJobName, callName } from '@settee/scheduler/internal/module'
import { parseFullName } from '../protocol/full-name.ts'
import type { Instances } from '../server/instances.ts'
import { findEnded } from './list.ts'
import { hasEnded, peekLive } from './lookup.ts'
import { callAll, callPartition, defineService, listOwners, locate } from './services.ts'
import type { Identity } from './services.ts'

interface Erasure {
  readonly isFound: boolean
  /** Present if the partition certainly has no such firing, and has erased nothing. */
  readonly absence?: string
}

const nothing = { entries: [], signals: [], summary: '', result: '' }

export const eraseService = defineService('erase', eraseOwn)

/** @returns whether a firing was found. Otherwise it may be in a gap of the archive. */
export async function eraseInstance(
  instances: Instances,
  fullName: string,
  id: string,
): Promise<boolean> {
  const { kind } = instances.monitor
  const { name } = parseFullName(fullName)
  if (name === '' || id === '') throw kind.badOption(`give the name and the id of the ${kind.name}`)
  const identity = { name, id }
  const owner = await locate(instances, identity)
  const others = listOwners(instances, identity).filter((one) => one !== owner)
  const eraseOthers = () => callAll(instances, eraseService, identity, others)
  // The owner goes first, because it refuses if the id is open.
  const first = await callPartition(instances, owner, eraseService, identity).catch(
    async (error: unknown) => {
      // This error tells the operator that the erasure is recorded.
      if (isSetteeError(error, 'SETTEE_JOURNAL_ERASURE_PENDING')) await eraseOthers()
      throw error
    },
  )
  const erasures = [first, ...(await eraseOthers())]
  if (erasures.every(({ absence }) => absence !== undefined))
    throw bootError('SETTEE_HTTP_NOT_FOUND', first.absence!)
  return erasures.some(({ isFound }) => isFound)
}

async function eraseOwn(instances: Instances, { name, id }: Identity): Promise<Erasure> {
  const { monitor, archive } = instances
  const { kind, scheduler } = monitor
  const subject = `${kind.name} "${name}" with id "${id}"`
  const fullId = callName(formatJobName(kind.name, name), id)
  // An ended firing whose evicted rows are lost cannot be read, but it can be erased.
  const live = (await peekLive(monitor, name, id)) ?? scheduler.state.durables.get(fullId)
  if (live !== undefined && !hasEnded(live))
    throw kind.refuseErasure(
      `${subject} is still open, so it cannot be erased; end it first, and dismiss its unused events`,
    )
  scheduler.attemptLogs.erase(fullId)
  // After the clock has gone back, an earlier firing can have the later `endedAt`.
  const page = await findEnded(instances, { name, id, limit: 1 }, [])
  const [archived] = page.items
  const newest = live ?? archived
  if (
    newest === undefined &&
    page.unreadable === undefined &&
    (await archive.status()).gaps.length === 0
  ) {
    const error = await explainNotFound(archive, page, `there is no ${subject}`)
    if (!isSetteeError(error, 'SETTEE_HTTP_NOT_FOUND')) throw error
    return { isFound: false, absence: error.message }
  }
  const count = await scheduler.writer.submit('erase', {
    name: fullId,
    firing: live?.id ?? 0,
    endedAt: Math.max(live?.endedAt ?? 0, archived?.endedAt ?? 0),
    remains: live === undefined ? nothing : kind.remainsOf(live),
  })
  if (count === 0)
    throw kind.refuseErasure(`${subject} has just changed, and nothing was erased; try again`)
  await finishErasure(archive)
  return { isFound: newest !== undefined }
}
