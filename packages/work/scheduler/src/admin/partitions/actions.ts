/** The handlers of a scheduler with partitions that change firings or jobs. */
import type { ApiCall } from '@settee/boot/internal'
import { isSetteeError, several } from '@settee/kit/internal'
import { jobError, movedError } from '../../errors.ts'
import { describeMissing } from '../../partitions/peers.ts'
import { managerOf } from '../../protocol/job-name.ts'
import { createManualId } from '../handlers.ts'
import type { Handlers } from '../queries.ts'
import { sumOf } from './merge.ts'
import { invokeAtFiring, type Scope } from './scope.ts'
import type { RequestOf, ResponseOf } from './service.ts'

type Change = 'add' | 'edit' | 'reset' | 'declare' | 'pause' | 'resume' | 'remove'

const pastTenses = { cancel: 'cancelled', retry: 'retried' }

export function createActions(scope: Scope): Partial<Handlers> {
  return {
    run: (request, call) => run(scope, request, call),
    cancel: (request, call) => applyToFirings(scope, 'cancel', request, call),
    retry: (request, call) => applyToFirings(scope, 'retry', request, call),
    promote: (request, call) => invokeAtFiring(scope, 'promote', request, call),
    add: (request, call) => change(scope, 'add', request, call),
    edit: (request, call) => change(scope, 'edit', request, call),
    reset: (request, call) => change(scope, 'reset', request, call),
    declare: (request, call) => change(scope, 'declare', request, call),
    pause: (request, call) => change(scope, 'pause', request, call),
    resume: (request, call) => change(scope, 'resume', request, call),
    remove: (request, call) => remove(scope, request, call),
  }
}

async function run(
  { local, own, client, isPlaced }: Scope,
  { id = createManualId(), ...rest }: RequestOf<'run'>,
  call: ApiCall,
): Promise<ResponseOf<'run'>> {
  const request = { ...rest, id }
  const { job } = request
  if (!isPlaced(job) || managerOf(job) || own.inspect({ job }) === null)
    return local.run(request, call)
  const attempt = async (): Promise<ResponseOf<'run'>> => {
    const outcome = await client.invoke(await client.peers.locate(job, id), 'run', request)
    if (outcome === undefined) throw movedError(id)
    call.describe(outcome.difference!)
    return outcome.response
  }
  try {
    return await attempt()
  } catch (error) {
    if (!isSetteeError(error, 'SETTEE_JOB_BUSY')) throw error
    // The job may have been declared a moment ago.
    await client.peers.waitForDefinitions()
    return attempt()
  }
}

async function applyToFirings<Name extends 'cancel' | 'retry'>(
  scope: Scope,
  method: Name,
  request: RequestOf<Name> & { job: string; firing?: number | undefined },
  call: ApiCall,
): Promise<{ count: number }> {
  const { job, firing } = request
  const applyHere = async () => scope.local[method](request as never, call)
  if (firing !== undefined) return invokeAtFiring(scope, method, { ...request, firing }, call)
  if (!scope.isPlaced(job)) return applyHere()
  const { outcomes, missing } = await scope.client.invokeEach(method, request)
  if (outcomes.length + missing.length === 0) return applyHere()
  const count = sumOf(outcomes, ({ response }) => response.count)
  const message = `${pastTenses[method]} ${several(count, 'firing')} of job "${job}"`
  call.describe({ message })
  if (missing.length === 0) return { count }
  throw jobError(
    'SETTEE_JOB_UNCONFIRMED',
    `${message}, but ${describeMissing(missing)}; repeat the command`,
  )
}

/** Responds when every partition has the new definition, or names those that do not. */
async function change<Name extends Change>(
  { local, client, others, isPlaced }: Scope,
  method: Name,
  request: RequestOf<Name> & { job: string; dryRun?: boolean },
  call: ApiCall,
): Promise<ResponseOf<Name>> {
  const response = (await local[method](request as never, call)) as ResponseOf<Name>
  if (request.dryRun === true || !isPlaced(request.job)) return response
  const lagging = await client.peers.waitForDefinitions()
  const laggingPartitions = others.filter((one) => lagging.includes(one))
  return laggingPartitions.length === 0 ? response : { ...response, laggingPartitions }
}

async function remove(
  scope: Scope,
  request: RequestOf<'remove'>,
  call: ApiCall,
): Promise<ResponseOf<'remove'>> {
  const { local, client, isPlaced } = scope
  const { job } = request
  if (!isPlaced(job)) return local.remove(request, call)
  const [here, ...rest] = await client.askAll('inspect', { job })
  const elsewhere = rest.flatMap((one) => one ?? [])
  if (elsewhere.some(({ openCount }) => openCount > 0)) {
    throw jobError(
      'SETTEE_JOB_CONFLICT',
      `job "${job}" has firings that have not ended; pause it and cancel them first`,
    )
  }
  if (here || elsewhere.length === 0) return change(scope, 'remove', request, call)
  await client.askAll('removeLeftover', { job })
  call.describe({ message: `removed job "${job}"` })
  return { job }
}
