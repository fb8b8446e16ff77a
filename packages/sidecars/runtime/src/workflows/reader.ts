/** Reads the state and the history of Dapr workflows from the control plane. */
import type { AppContext } from '@settee/boot/internal'
import { isSetteeError } from '@settee/kit/internal'
import { linkOf } from '@settee/scheduler/internal/durable'
import { decodeResult, decodeSummary } from '@settee/workflow/internal/external'
import type { DaprQuery, RunCursor, RunHead, RunPage } from './queries.ts'
import { splitSignal } from './queries.ts'
import { runtimeError } from '../errors.ts'
import { endingOf, type DaprEnding } from './events.ts'
import { Instance, type Identity } from './instance.ts'
import { appOfJob, jobOfApp, readStart, readValueText, type DaprSummary } from './stored.ts'

export interface WorkflowState extends DaprEnding {
  readonly id: string
  readonly name: string
  readonly version: string | undefined
  readonly hasEnded: boolean
  readonly createdAt: number
  readonly updatedAt: number
  readonly startedAt: number | undefined
  readonly startAt: number | undefined
  readonly endedAt: number | undefined
  readonly parentId: string | undefined
  readonly parentAppId: string | undefined
  readonly input?: string | undefined
  readonly customStatus?: string | undefined
}

interface StoredRun {
  readonly head: RunHead
  readonly texts: readonly string[]
}

export async function query<Response>(
  ctx: AppContext,
  appId: string,
  request: DaprQuery,
): Promise<Response> {
  try {
    return JSON.parse(await linkOf(ctx).query(jobOfApp(appId), JSON.stringify(request))) as Response
  } catch (cause) {
    if (!isSetteeError(cause, 'SETTEE_JOB_REFUSED')) throw cause
    const message = `workflows need a control plane with the workflow module: ${cause.message}`
    throw runtimeError('SETTEE_RUNTIME_UNIMPLEMENTED', message, { cause })
  }
}

/** Returns undefined if the workflow does not exist. */
export async function readState(
  ctx: AppContext,
  identity: Identity,
  hasValues: boolean,
): Promise<WorkflowState | undefined> {
  const run = await readRun(ctx, identity, hasValues ? 'values' : 'none')
  if (run === undefined) return undefined
  const { head, texts } = run
  const [payload = head.payload, result = head.result] = texts
  const { name, version, input, startAt, isContinued } = readStart(payload)
  const { dapr, customStatus } = decodeSummary(head.summary) as DaprSummary
  const hasEnded = head.state !== 'open'
  const ending = hasEnded ? readEnding(head, result) : { status: openStatusOf(dapr, isContinued) }
  const state = {
    id: identity.id,
    name,
    version,
    status: ending.status,
    hasEnded,
    createdAt: head.startedAt,
    updatedAt: hasEnded ? head.endedAt : (dapr?.updatedAt ?? head.startedAt),
    startedAt: dapr?.startedAt,
    startAt,
    endedAt: hasEnded ? head.endedAt : undefined,
    parentId: head.parent?.id,
    parentAppId: head.parent && appOfJob(head.parent.job),
  }
  if (!hasValues) return state
  const instance =
    dapr?.hasLongStatus && !head.isTrimmed ? await readInstance(ctx, identity) : undefined
  return {
    ...state,
    ...ending,
    input,
    customStatus: instance?.customStatus ?? readValueText(customStatus),
  }
}

/** Returns undefined if the workflow does not exist. */
export async function readInstance(
  ctx: AppContext,
  identity: Identity,
): Promise<Instance | undefined> {
  const run = await readRun(ctx, identity, 'history')
  if (run === undefined) return undefined
  const { entryCount, isTrimmed } = run.head
  if (isTrimmed)
    throw runtimeError(
      'SETTEE_RUNTIME_NOT_FOUND',
      `the history of "${identity.id}" was too large for the archive`,
    )
  const instance = new Instance(identity, run.texts[0]!, true)
  instance.load(
    run.texts.slice(2, 2 + entryCount),
    run.texts.slice(2 + entryCount).map(splitSignal),
  )
  return instance
}

async function readRun(
  ctx: AppContext,
  identity: Identity,
  parts: 'none' | 'values' | 'history',
): Promise<StoredRun | undefined> {
  const texts: string[] = []
  let head: RunHead | undefined
  for (let after: RunCursor | undefined; ;) {
    const page = await query<RunPage>(ctx, identity.appId, {
      dapr: 'read',
      id: identity.id,
      parts,
      after,
    })
    if ('absence' in page)
      return page.absence === 'unknown' ? undefined : readRun(ctx, identity, parts)
    head ??= page.head
    const [first, ...others] = page.texts
    if (first !== undefined) texts.push(after === undefined ? first : texts.pop()! + first)
    for (const text of others) texts.push(text)
    after = page.next
    if (after === undefined) return { head, texts }
  }
}

function readEnding({ state }: RunHead, result: string): DaprEnding {
  return state === 'terminated' ? { status: 'TERMINATED' } : endingOf(decodeResult(result))
}

function openStatusOf(summary: DaprSummary['dapr'], isContinued = false): DaprEnding['status'] {
  return summary?.state ?? (summary?.startedAt !== undefined || isContinued ? 'RUNNING' : 'PENDING')
}
