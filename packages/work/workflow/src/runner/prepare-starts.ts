/** Lets the scheduler find the latest run of each id, before a turn's starts with a head are recorded. */
import { accessDeniedCode } from '@settee/bolt/internal'
import type { Problem } from '@settee/durable/internal/core'
import { isSetteeError, messageOf } from '@settee/kit/internal'
import type { RunApi } from '@settee/scheduler/internal/histories'
import type { History } from '../core/history.ts'
import { beginOf } from './effects.ts'
import type { Identity, Request } from './request.ts'

const batchSize = 16

export function needsPreparation({ draft }: Request): boolean {
  return draft.message?.start !== undefined
}

/** Returns why the turn must be tried again later. */
export async function prepareStarts(
  link: Pick<RunApi, 'prepareRun'>,
  requests: readonly Request[],
  { history, identity }: { readonly history: History; readonly identity: Identity },
): Promise<Problem | undefined> {
  async function prepare(request: Request): Promise<Problem | undefined> {
    const { key, draft } = request
    const { job, id } = beginOf(request, history, identity, 0).target!
    try {
      await link.prepareRun(job, id, draft.message!.start!.mayRestart)
      return undefined
    } catch (error) {
      // The reply to the effect brings this refusal to the code.
      if (isSetteeError(error, accessDeniedCode)) return undefined
      return { key: '', kind: 'format', message: `"${key}" has to wait: ${messageOf(error)}` }
    }
  }
  const starts = requests.filter(needsPreparation)
  for (let from = 0; from < starts.length; from += batchSize) {
    const problems = await Promise.all(starts.slice(from, from + batchSize).map(prepare))
    const problem = problems.find(Boolean)
    if (problem !== undefined) return problem
  }
  return undefined
}
