/**
 * Finds a saga or workflow by its id, in the partition of that id. Stored records never move, so an
 * ended one may be in the archive of a partition that has owned the id before.
 */
import { explainNotFound, RecordReader, RecordWriter } from '@settee/boot/internal/archive'
import type { ArchivePage } from '@settee/boot/internal/archive'
import type { ArchiveStatus } from '@settee/boot/internal/archive-api'
import { isSetteeError, messageOf } from '@settee/kit/internal'
import { findAnswer, findLatestRun, type Firing } from '@settee/scheduler/internal/module'
import { parseFullName } from '../protocol/full-name.ts'
import type { Instances } from '../server/instances.ts'
import type { Kind } from '../server/kind.ts'
import { joinArchiveStatuses } from './list-pages.ts'
import { findEnded, findInHistory } from './list.ts'
import { hasEnded, peekLive, requireLive, withHistory } from './lookup.ts'
import { rowOf } from './open-rows.ts'
import { runNumberOf } from './run-number.ts'
import { callAll, defineService, listOwners, ownPartitionOf, type Identity } from './services.ts'

/** Chooses among the firings of one id. */
export interface RunFilter {
  readonly startedAt?: number | undefined
  readonly generation?: number | undefined
  /** The key of a request that the history must have. */
  readonly request?: string | undefined
  /** The ids of firings to pass over. */
  readonly excluded?: readonly number[] | undefined
  /** The id of the firing. */
  readonly run?: number | undefined
  readonly runNumber?: number | undefined
  readonly minGeneration?: number
  /** Passes over the firings that may have left the rest to a successor; see {@link isFinal}. */
  readonly mustBeFinal?: true
}

type Search = Identity & RunFilter

/** An ended firing in the format of the archive. */
interface EncodedRecord {
  /** In base64. */
  readonly numbers: string
  readonly texts: readonly string[]
}

type SearchResult = { readonly record: EncodedRecord } | { readonly archive: ArchiveStatus }

export const findEndedService = defineService(
  'findEnded',
  async (instances, search: Search): Promise<SearchResult> => {
    const { monitor, archive } = instances
    const { firing, page } = await searchOwn(instances, search, (one) => !one.history!.isTrimmed)
    if (firing !== undefined) return { record: encodeRecord(monitor.kind, firing) }
    await requireCertainty(instances, page)
    return { archive: await archive.status() }
  },
)

/**
 * Finds the newest firing with this id, also in the archive. An id can have several: one for each
 * generation of a workflow, and a new one once the scheduler has forgotten the id.
 */
export async function findInstance(
  instances: Instances,
  fullName: string,
  id: string,
  filter: RunFilter = {},
): Promise<Firing> {
  const firing = await findLastEnded(instances, fullName, id, filter)
  const successor = describeSuccessor(instances, firing, filter)
  if (successor === undefined) return firing
  return findLastEnded(instances, fullName, id, successor).catch((error: unknown) => {
    if (!isSetteeError(error, 'SETTEE_HTTP_NOT_FOUND')) throw error
    return firing
  })
}

/** Like {@link findInstance}, with the scheduler's error for an unknown id, which clients expect. */
export async function findLatest(instances: Instances, name: string, id: string): Promise<Firing> {
  try {
    const firing = await findInstance(instances, name, id)
    // Otherwise the archive has lost the last generation.
    if (firing.history!.isContinued !== true) return firing
  } catch (error) {
    if (!isSetteeError(error, 'SETTEE_HTTP_NOT_FOUND')) throw error
  }
  return requireLive(instances.monitor, name, id)
}

/**
 * If a new leader's clock is behind, a firing can have an earlier `endedAt` than its predecessor.
 * Returns the filter that finds it, unless nothing suggests that `firing` has a successor.
 */
function describeSuccessor(
  { monitor }: Instances,
  firing: Firing,
  filter: RunFilter,
): RunFilter | undefined {
  const { startedAt, generation, run, excluded, request, runNumber } = filter
  if (!hasEnded(firing) || (startedAt ?? generation ?? run ?? excluded) !== undefined)
    return undefined
  const latestRun = findLatestRun(monitor.scheduler.state, firing.job.name, firing.key) ?? 0
  const ownRun = runNumberOf(monitor, firing)
  if ((request ?? runNumber) === undefined && latestRun > (ownRun ?? Infinity))
    return { runNumber: latestRun, mustBeFinal: true }
  if (isFinal(firing, filter)) return undefined
  if (request !== undefined) return { request, mustBeFinal: true }
  return { runNumber: ownRun, minGeneration: firing.history!.generation! + 1, mustBeFinal: true }
}

/** Whether the firing has the answer to the filter's request, or else is the last of its run. */
function isFinal(firing: Firing, { request }: RunFilter): boolean {
  return request === undefined ? !firing.history!.isContinued : findAnswer(firing, request) !== ''
}

/** Returns the firing that the scheduler has for the id, or else the one that has ended last. */
async function findLastEnded(
  instances: Instances,
  fullName: string,
  id: string,
  filter: RunFilter,
): Promise<Firing> {
  const { monitor, archive } = instances
  const { name } = parseFullName(fullName)
  const live = await peekLive(monitor, name, id)
  if (live !== undefined && isSelected(instances, live, filter)) return live
  const search = { ...filter, name, id }
  const { firing, page } = await searchOwn(instances, search)
  const partition = ownPartitionOf(instances)
  // Only partition 0 can get an id back, so the own record of any other one is the newest.
  if (firing !== undefined && partition > 0) return firing
  const others = listOwners(instances, search).filter((one) => one !== partition)
  if (firing === undefined && others.length > 0) await requireCertainty(instances, page)
  const results = await callAll(instances, findEndedService, search, others)
  const [newest] = results
    .flatMap((one) => ('record' in one ? decodeRecord(monitor.kind, one.record) : []))
    .concat(firing ?? [])
    .sort((one, other) => other.endedAt - one.endedAt)
  if (newest !== undefined) return newest
  const absence = await requireLive(monitor, name, id).then(
    () => `"${monitor.kind.name}:${name}" with id "${id}" has no such earlier run`,
    messageOf,
  )
  const statuses = results.flatMap((one) => ('archive' in one ? one.archive : []))
  const status = async () => joinArchiveStatuses([await archive.status(), ...statuses])
  throw await explainNotFound({ status }, page, absence)
}

function isSelected({ monitor }: Instances, firing: Firing, filter: RunFilter): boolean {
  const { id, scheduledAt, history } = firing
  if (filter.runNumber !== undefined && filter.runNumber !== runNumberOf(monitor, firing))
    return false
  if (filter.excluded?.includes(id) === true) return false
  if (filter.request !== undefined && findAnswer(firing, filter.request) === undefined) return false
  if ((history!.generation ?? 0) < (filter.minGeneration ?? 0)) return false
  if (filter.mustBeFinal && !isFinal(firing, filter)) return false
  const { startedAt = scheduledAt, run = id, generation = history!.generation } = filter
  return startedAt === scheduledAt && run === id && generation === history!.generation
}

/** @param usesCopy whether a firing in memory may take the place of its record. */
async function searchOwn(
  instances: Instances,
  search: Search,
  usesCopy: (firing: Firing) => boolean = () => true,
): Promise<{ readonly firing: Firing | undefined; readonly page: ArchivePage<Firing> }> {
  const { monitor } = instances
  const { name, id } = search
  const acceptsEnded = (firing: Firing): boolean => isSelected(instances, firing, search)
  const query = { name, id, acceptsEnded, limit: 1, isOnlyPage: true, needsHistory: true }
  const page = await findEnded(instances, query, findInHistory(monitor, query).filter(usesCopy))
  const [found] = name === '' || id === '' ? [] : page.items
  return { firing: found && ((await withHistory(monitor, rowOf(found))) ?? found), page }
}

/** An older run from another partition must not be taken for the newest one. */
async function requireCertainty({ archive }: Instances, page: ArchivePage<Firing>): Promise<void> {
  const error = await explainNotFound(archive, page, '')
  if (!isSetteeError(error, 'SETTEE_HTTP_NOT_FOUND')) throw error
}

function encodeRecord({ codec, layout }: Kind, firing: Firing): EncodedRecord {
  const writer = new RecordWriter()
  if (layout.write === undefined) codec.write(firing, writer)
  else layout.write(firing, writer)
  return { numbers: Buffer.from(writer.numbers).toString('base64'), texts: writer.texts }
}

function decodeRecord({ codec }: Kind, { numbers, texts }: EncodedRecord): Firing {
  return codec.read(new RecordReader(Buffer.from(numbers, 'base64'), texts))
}
