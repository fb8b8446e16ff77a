/** The list, which the admin APIs of sagas and workflows share. */
import { bootError } from '@settee/boot/internal'
import { explainNotFound, parseTimeRange } from '@settee/boot/internal/archive'
import type { ArchiveStatus } from '@settee/boot/internal/archive-api'
import { isSetteeError, readTrace } from '@settee/kit/internal'
import type { Firing } from '@settee/scheduler/internal/module'
import type { Instances, Service } from '../server/instances.ts'
import { joinArchiveStatuses, joinPages, listOwnPage } from './list-pages.ts'
import type { Describe, OwnPage } from './list-pages.ts'
import { findEnded, type ListQuery } from './list.ts'
import { parseAttributeFilter } from './search.ts'
import { callAll, defineService, listOwners } from './services.ts'

export interface ListRequest extends Omit<ListQuery, 'since' | 'until' | 'attributes'> {
  readonly attributes?: string | undefined
  readonly since?: string | undefined
  readonly until?: string | undefined
  readonly before?: string | undefined
}

interface OperatorPage<Item> extends OwnPage<Item> {
  readonly archive: ArchiveStatus
}

/** Returns the part of one partition in the response of the method `list`. */
export async function listOwnForOperator<Item>(
  instances: Instances,
  request: ListRequest,
  describe: Describe<Item>,
): Promise<OperatorPage<Item>> {
  const { kind, scheduler } = instances.monitor
  const filter = parseAttributeFilter(kind, request.attributes)
  const query = {
    ...request,
    attributes: undefined,
    ...filter,
    ...parseTimeRange(request, scheduler.now),
  }
  const page = await listOwnPage(instances, query, request.before, describe)
  return { ...page, archive: await instances.archive.status() }
}

/** Returns the response of the method `list`. @param service calls {@link listOwnForOperator}. */
export async function listForOperator<Request extends ListRequest, Item>(
  instances: Instances,
  service: Service<Request, OperatorPage<Item>>,
  request: Request,
) {
  const { name, id, only, group, limit } = request
  if (group !== undefined && only !== 'stuck' && only !== 'reported')
    throw instances.monitor.kind.badOption('a group needs --only stuck or --only reported')
  if (name !== '' && instances.monitor.jobs(name).length === 0) {
    const absences = await callAll(instances, explainAbsenceService, name)
    if (absences.every(Boolean)) throw bootError('SETTEE_HTTP_NOT_FOUND', absences[0]!)
  }
  const partitions = name && id ? listOwners(instances, { name, id }) : undefined
  const pages = await callAll(instances, service, request, partitions)
  const archive = joinArchiveStatuses(pages.map((page) => page.archive))
  return { ...joinPages(pages, limit), archive }
}

/** Returns an empty text if the partition knows the name. Only the archive knows a removed one. */
export const explainAbsenceService = defineService(
  'explainAbsence',
  async (instances, name: string): Promise<string> => {
    const { monitor, archive } = instances
    if (monitor.jobs(name).length > 0) return ''
    const page = await findEnded(instances, { name, limit: 1 }, [])
    if (page.items.length > 0) return ''
    const error = await explainNotFound(archive, page, `there is no ${monitor.kind.name} "${name}"`)
    if (!isSetteeError(error, 'SETTEE_HTTP_NOT_FOUND')) throw error
    return error.message
  },
)

/**
 * Returns the trace id of the caller that started the firing. If the caller had no trace, returns the
 * trace id of its last run.
 */
export function traceIdOf({ trace, runs }: Firing): string {
  try {
    return readTrace(JSON.parse(trace) as Record<string, string>).span!.traceId
  } catch {
    return runs[0]?.attempts.at(-1)?.traceId ?? ''
  }
}
