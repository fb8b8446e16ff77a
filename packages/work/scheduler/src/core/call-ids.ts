/**
 * Finds the firing that has an enqueue id. Each ordinary job has its own ids, and all versions of a
 * saga or workflow share theirs.
 *
 * Siblings are ordinary jobs of one family, such as `invoice@eu` and `invoice@us`. Up to 0.3.0 they
 * shared their ids too, and the command `call` must still be replayed that way. So they are enqueued
 * with `callSibling`, and a lookup also considers what `call` has stored for the family.
 */
import { familyOf, parseJobName } from '../protocol/job-name.ts'
import { hashCallName } from './eviction/name-index.ts'
import type { Job, State, Stub } from './state.ts'

/** Several layers ask for the name of one call. With the same string, it is hashed only once. */
const lastCall = { job: '', key: '', name: '/' }

/** Returns the global key of an enqueue id. @format */
export function callName(job: string, key: string): string {
  if (key === lastCall.key && job === lastCall.job) return lastCall.name
  const { isSibling, family } = parseJobName(job)
  lastCall.job = job
  lastCall.key = key
  return (lastCall.name = `${isSibling ? job : family}/${key}`)
}

/** Returns the global key of the id of a signal or request. No job name has its prefix. @format */
export function signalName(job: string, key: string, signalId: string | number): string {
  return `!${JSON.stringify(signalId)} ${callName(job, key)}`
}

/** The reverse of {@link callName}. No job name has a slash. */
export function splitCallName(name: string): { readonly job: string; readonly key: string } {
  const slash = name.indexOf('/')
  return { job: name.slice(0, slash), key: name.slice(slash + 1) }
}

/** Slots and stubs go by this key. It differs from `callName` only for a sibling. @format */
export function familyCallName(job: string, key: string): string {
  return `${familyOf(job)}/${key}`
}

/** Returns the id of the firing that has this enqueue id, while the enqueue id is remembered. */
export function idOfCall(state: State, job: string, key: string): number | undefined {
  const name = callName(job, key)
  const { isDurable, isSibling } = parseJobName(job)
  const recentId = state.recentCalls.find(name)
  if (recentId !== undefined || !isDurable) return recentId
  const id = (state.durables.get(name) ?? findDurableStub(state, job, key))?.id
  return id ?? (isSibling ? findUnattributedId(state, job, key) : undefined)
}

/**
 * Like {@link idOfCall}, as the command `call` of every release decides it.
 *
 * @param name the `familyCallName`.
 */
export function idOfFamilyCall(
  state: State,
  job: string,
  name: string,
  key: string,
): number | undefined {
  const { isDurable, isSibling } = parseJobName(job)
  const recentId = state.recentCalls.get(name)
  if (recentId !== undefined || !isDurable) return recentId
  if (isSibling) return listSiblingIds(state, job, key)[0]
  return (state.durables.get(name) ?? state.stubs.find(name))?.id
}

export function findDurableStub({ stubs }: State, job: string, key: string): Stub | undefined {
  if (stubs.size === 0) return undefined
  return stubs.find(familyCallName(job, key), parseJobName(job).isSibling ? job : undefined)
}

/** The stubs of an ordinary job have no index, so this reads them all. */
export function findOrdinaryStub({ stubs }: State, job: Job, key: string): Stub | undefined {
  const hash = hashCallName(familyCallName(job.name, key))
  const pages = stubs.tables.get(job)?.pages.values()
  return pages?.map((page) => page.findByHash(hash)).find((stub) => stub !== undefined)
}

/**
 * Only its firing shows for which sibling `call` has stored an id. Once that firing is gone, the id
 * counts as used for all of them, because a job could otherwise run twice.
 */
function findUnattributedId(state: State, job: string, key: string): number | undefined {
  const id = state.recentCalls.find(familyCallName(job, key))
  return id === undefined || listSiblingIds(state, job, key).includes(id) ? undefined : id
}

/** Returns the ids of the family's stored firings that have this enqueue id. */
function listSiblingIds(state: State, job: string, key: string): number[] {
  return [...(state.siblings.get(familyOf(job)) ?? [])].flatMap(
    (one) => (state.durables.get(callName(one, key)) ?? findDurableStub(state, one, key))?.id ?? [],
  )
}
