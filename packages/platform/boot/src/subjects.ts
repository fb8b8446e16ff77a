/** Reads the current state of what actions change, and finds the changes that can still be reverted. */
import { isDeepStrictEqual } from 'node:util'
import { checkValue, isSetteeError, type AnyMethod } from '@settee/kit/internal'
import type { Change } from './api.ts'
import { bootError } from './errors.ts'
import type { ApiCall, AppContext, RunningModule } from './module.ts'
import { subjectOf, type Subject } from './preconditions.ts'

export const readOnlyCall: ApiCall = { by: '', why: '', describe() {} }

/** Returns the values that a client would now send as `ifMatch`. */
export async function readSubject(running: RunningModule, subject: Subject): Promise<unknown> {
  return valuesOf(subject, await readResponse(running, subject))
}

function valuesOf(subject: Subject, response: unknown): unknown {
  return JSON.parse(JSON.stringify(subject.valuesOf(response)))
}

/** Resolves to null if the subject does not exist. */
async function readResponse(
  { module, instance, leaderProxy }: RunningModule,
  { read, request }: Subject,
): Promise<unknown> {
  if (leaderProxy) throw bootError('SETTEE_HTTP_UNAVAILABLE', `${module.name} is starting`)
  const checked = await checkValue(module.api!.methods[read]!.requestSchema!, request, 'request')
  if (checked.problem !== undefined) throw bootError('SETTEE_HTTP_BAD_REQUEST', checked.problem)
  const handler = instance.handlers![read] as (request: unknown, call: ApiCall) => unknown
  try {
    return await handler(checked.value, readOnlyCall)
  } catch (error) {
    if (isSetteeError(error, 'SETTEE_HTTP_NOT_FOUND')) return null
    throw error
  }
}

/** Removes `undo` from each change whose revert has expired, or whose subject has changed. */
export function withCurrentReverts(
  { modules, changes, clock }: AppContext,
  items: readonly Change[],
): Promise<readonly Change[]> {
  const responses = new Map<string, Promise<unknown>>()
  let all: readonly Change[] | undefined
  async function isSuperseded(change: Change): Promise<boolean> {
    const { module, undo } = change
    const running = modules.find((one) => one.module.name === module)
    const method = undo && running?.module.api?.methods[undo.method]
    if (!method) return false
    const { ifMatch, ...request } = undo.request
    const subject = subjectOf(method, request)
    if (subject === undefined) return false
    if (ifMatch === undefined)
      return hasLaterChange((all ??= changes.list(Infinity)), change, method)
    const key = JSON.stringify([module, subject.read, subject.request])
    const response = responses.getOrInsertComputed(key, () => readResponse(running!, subject))
    // A subject that cannot be read may be unchanged. The revert checks it again.
    return response.then(
      (body) => !isDeepStrictEqual(valuesOf(subject, body), ifMatch),
      () => false,
    )
  }
  return Promise.all(
    items.map(async (change) => {
      if (clock.now() >= (change.undo?.expiresAt ?? Infinity))
        return { ...change, undo: null, isExpired: true }
      return (await isSuperseded(change)) ? { ...change, undo: null, isSuperseded: true } : change
    }),
  )
}

/**
 * For an entry of 0.4.0 or earlier, which has not recorded the state that it left. A later change of
 * the module conflicts if it names all that the route of the revert names.
 */
function hasLaterChange(all: readonly Change[], change: Change, revert: AnyMethod): boolean {
  const names = Array.from(
    revert.http!.matchAll(/:(\w+)/g),
    ([, field]) => change.undo!.request[field!],
  )
  return all.some(
    ({ id, module, outcome, request }) =>
      id > change.id &&
      module === change.module &&
      outcome !== 'refused' &&
      names.every((name) => Object.values(request).includes(name)),
  )
}
