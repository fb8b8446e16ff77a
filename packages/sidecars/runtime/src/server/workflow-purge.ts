/** Finds the run of a Dapr workflow, and purges it together with its descendants. */
import {
  callOwner,
  defineService,
  eraseInstance,
  isOpen,
  peekLive,
} from '@settee/durable/internal/admin'
import type { Identity } from '@settee/durable/internal/admin'
import type { Instances } from '@settee/durable/internal/server'
import { isSetteeError } from '@settee/kit/internal'
import { isErased, type Firing } from '@settee/scheduler/internal/module'
import { History } from '@settee/workflow/internal/external'
import {
  childOf,
  hasChild,
  isChildOf,
  recordingsOf,
  stopFiring,
  waitForStarts,
} from '@settee/workflow/internal/external-admin'
import type { DaprQuery, PurgeResponse } from '../workflows/queries.ts'

type Options = Pick<Extract<DaprQuery, { dapr: 'purge' }>, 'isRecursive' | 'isForced'>

interface Target extends Identity {
  readonly parent?: Identity
  /** An activity is not counted as a workflow. */
  readonly isActivity?: boolean
}

interface Prepared {
  readonly run: number
  readonly isOpen: boolean
  readonly children: readonly Target[]
}

/** Returns undefined if the id is unknown or purged. */
export async function findRun(
  instances: Instances,
  { name: workflow, id }: Identity,
): Promise<Firing | undefined> {
  try {
    const live = await peekLive(instances.monitor, workflow, id)
    const isWhole = live !== undefined && live.history!.isTrimmed !== true
    const firing = isWhole ? live : await recordingsOf(instances).find({ workflow, id })
    // If the newest run has continued, the archive has lost the one after it.
    return isErased(firing) || firing.history!.isContinued === true ? undefined : firing
  } catch (error) {
    if (isSetteeError(error, 'SETTEE_HTTP_NOT_FOUND')) return undefined
    throw error
  }
}

/** Erases the descendants first, so that a repeated request still finds those that remain. */
export async function purge(
  instances: Instances,
  root: Identity,
  { isRecursive, isForced }: Options,
): Promise<PurgeResponse> {
  const queue: Target[] = [root]
  const found = new Map<number, Target>()
  for (const target of queue) {
    const request = { target, isRecursive, isForced }
    const prepared = await callOwner(instances, target, preparePurgeService, request)
    if (prepared === undefined || found.has(prepared.run)) continue
    if (prepared.isOpen) return { count: 0, openId: target.id }
    found.set(prepared.run, target)
    for (const child of prepared.children) queue.push(child)
  }
  const targets = [...found.values()]
  for (const { name, id } of targets.toReversed()) await eraseInstance(instances, name, id)
  return { count: targets.filter(({ isActivity }) => isActivity !== true).length }
}

/** Ends the workflow if that is asked for. Returns undefined if there is nothing to purge. */
export const preparePurgeService = defineService(
  'preparePurge',
  async (instances, request: Options & { target: Target }): Promise<Prepared | undefined> => {
    const { target, isRecursive, isForced } = request
    const { monitor } = instances
    const found = await findRun(instances, target)
    if (found === undefined || (target.parent && !isChildOf(found, target.parent))) return undefined
    const firing = isForced && isOpen(found) ? await stopFiring(monitor, found) : found
    if (isOpen(firing)) return { run: firing.id, isOpen: true, children: [] }
    const { entries } = await monitor.scheduler.durables.readHistory(firing)
    const children = Array.from(History.read(entries).operations.values(), ({ begin }) => begin)
      .filter((begin) => hasChild(begin) && (begin.kind !== 'child' || isRecursive))
      .map((begin) => ({ ...childOf(firing, begin), isActivity: begin.kind === 'step' }))
    await waitForStarts(instances, children)
    return { run: firing.id, isOpen: false, children }
  },
)
