/**
 * Publishes new versions. Every change takes this path, whichever protocol it comes from.
 *
 *     content ─► limits, compare-and-set ─► validation ─► journal ─► instances ─► acknowledgements
 */
import type { ApiCall } from '@settee/boot/internal'
import { hidden, isInternalGroup, type Changed, type Release } from '../api.ts'
import { isInRollout, memberIdOf, type Plan } from '../core/rollout.ts'
import { versionOf, type Document, type PublishCommand } from '../core/store.ts'
import { configError, refused } from '../errors.ts'
import { describeRefusal, stateOf, type Session } from './instance-tracker.ts'
import { acknowledgementsOf, describeLostState } from '../admin/read-model.ts'
import { buildAbort, buildRevert, describeChanges } from './change-log.ts'
import type { Components } from './components.ts'
import { checkDeclared, contentOf, declarationOf, diffContent, formatValues } from './values.ts'
import { isSecret, isSettings, mapValues, parseValues, refuseUndeclared } from './values.ts'
import { parseWrittenValues, decryptTexts, toStoredValue, type Values } from './values.ts'
import { configCatalog } from '../message-catalog.ts'

export interface PublishOptions {
  readonly ifVersion?: number | undefined
  readonly dryRun?: boolean
  readonly undeclared?: boolean
  readonly type?: string | undefined
  readonly plan?: Plan
}

/** The maximum time that a publish request waits for acknowledgements, in ms. */
const acknowledgeTimeoutMs = 2000

/**
 * Returns the instances whose version the control plane has lost, ordered by version, newest first.
 */
export function findInstancesAhead(
  { tracker }: Components,
  document: Document,
): readonly Session[] {
  const sessions = tracker
    .sessionsOf(document.key)
    .filter((one) => stateOf(document, one) === 'ahead')
  return sessions.toSorted((a, b) => b.applied.at - a.applied.at)
}

/** Merges `values` into the current settings and publishes the result. */
export async function setValues(
  components: Components,
  document: Document,
  request: PublishOptions & { readonly values: Values },
  call: ApiCall,
): Promise<Release> {
  if (findInstancesAhead(components, document).length > 0) {
    throw configError('SETTEE_CONFIG_STATE_LOST', describeLostState(document))
  }
  const content = await mergeValues(components, document, request.values, request)
  return commitVersion(components, document, content, request, call)
}

/**
 * Publishes a complete document as a user has written it. If `content` is null, the document is
 * removed.
 */
export async function publish(
  components: Components,
  document: Document,
  request: PublishOptions & { readonly content: string | null },
  call: ApiCall,
): Promise<Release> {
  let { content } = request
  if (isSettings(document) && content !== null) {
    // Files in git contain no secrets, so publishing such a file must keep the stored secrets.
    const baseValues = mapValues(parseValues(contentOf(document)), (key, value) =>
      isSecret(document, key, value) ? hidden : null,
    )
    content = await mergeValues(
      components,
      document,
      { ...baseValues, ...parseWrittenValues(content) },
      request,
    )
  }
  return commitVersion(components, document, content, request, call)
}

async function mergeValues(
  { vault }: Components,
  document: Document,
  newValues: Values,
  { undeclared }: PublishOptions,
): Promise<string> {
  const values = new Map(Object.entries(parseValues(contentOf(document))))
  for (const entry of Object.entries(newValues)) {
    const [key] = entry
    const isKnown = values.has(key) || declarationOf(document, key) !== undefined
    if (!isKnown && undeclared !== true) refuseUndeclared(document, key)
    values.set(key, await toStoredValue(vault, document, entry, values.get(key)))
  }
  return formatValues(Object.fromEntries(values))
}

/**
 * Validates, stores and distributes a new version.
 * @param content in its stored form, based on `document`.
 */
export async function commitVersion(
  components: Components,
  document: Document,
  content: string | null,
  options: PublishOptions,
  call: ApiCall,
): Promise<Release> {
  const { store, tracker, rollouts } = components
  const { key } = document
  const command = buildPublishCommand(components, document, content, options, call)
  const changes = diffContent(document, contentOf(document), command.content)
  const buildRelease = (version: number): Release => ({
    version,
    ...acknowledgementsOf(tracker, store.get(key), (one) =>
      isMeantFor(store.get(key), version, one),
    ),
    changes,
    ...collectWarnings(components, document, changes),
  })
  const hasTypeChanged = command.type !== (versionOf(document)?.type ?? command.type)
  const wasLost = findInstancesAhead(components, document).length > 0
  const hasChanged = changes.length > 0 || hasTypeChanged || wasLost
  if (hasChanged || options.dryRun !== true) store.preview(command)
  if (!hasChanged) {
    call.describe({ message: `left "${key.dataId}" unchanged` })
    return buildRelease(document.version)
  }
  if (isSettings(document)) await validate(components, document, command.content, changes)
  const rollout = options.plan && rollouts.prepare(document, options.plan)
  if (options.dryRun === true) return buildRelease(document.version)
  const updatedDocument = await store.commit({ ...command, rollout })
  const { version, base } = updatedDocument.versions.at(-1)!
  components.metrics.releases.add()
  await tracker.waitForResponses(key, acknowledgeTimeoutMs)
  if (rollout === undefined) await rollBackIfRefused(components, document, buildRelease(version))
  // The control plane does not have the lost settings, and the base of a repair is unreadable.
  const canRevert = !wasLost && !isInternalGroup(key.group)
  call.describe({
    message: describeVersion(command, version, rollout !== undefined),
    ...describeChanges(changes),
    ...(canRevert && {
      undo: rollout ? buildAbort(key, version) : buildRevert(key, base, version),
    }),
  })
  return buildRelease(version)
}

function isMeantFor(document: Document, version: number, { instance }: Session): boolean {
  return version <= document.version || isInRollout(document.rollout, instance)
}

function describeVersion(
  { key, content }: PublishCommand,
  version: number,
  isRollout: boolean,
): string {
  if (content === null) return `removed the document "${key.dataId}"`
  return `${isRollout ? 'began to roll out' : 'published'} version ${version} of "${key.dataId}"`
}

function collectWarnings(
  { ctx }: Components,
  { key }: Document,
  changes: readonly Changed[],
): Pick<Release, 'warnings'> {
  const target = { application: key.dataId, namespace: key.namespace }
  const warnings = ctx.modules.flatMap(
    ({ instance }) => instance.warnOfSettings?.(target, changes) ?? [],
  )
  return warnings.length === 0 ? {} : { warnings }
}

function buildPublishCommand(
  components: Components,
  document: Document,
  content: string | null,
  { ifVersion, type = versionOf(document)?.type ?? 'text' }: PublishOptions,
  { by, why }: Pick<ApiCall, 'by' | 'why'>,
): PublishCommand {
  const at = Math.max(
    components.ctx.clock.now(),
    (findInstancesAhead(components, document)[0]?.applied.at ?? 0) + 1,
  )
  const command = { kind: 'publish', key: document.key, at, by, why } as const
  if (!isSettings(document)) return { ...command, content, type, ifVersion }
  // The new settings were merged with the current version and are validated against it, so
  // publishing must fail if that version is no longer current.
  ifVersion ??= document.version
  return { ...command, content: content ?? '{}', type: 'json', ifVersion }
}

/**
 * Sends the values to one instance of each running program for validation. Keys that no responding
 * instance declares are validated against the stored declaration.
 */
async function validate(
  { tracker, vault }: Components,
  document: Document,
  content: string | null,
  changes: readonly Changed[],
): Promise<void> {
  const texts = decryptTexts(vault, document, content)
  const unvalidatedKeys = new Set(
    changes.filter(({ after }) => after !== null).map(({ key }) => key),
  )
  const idleSessions = tracker
    .sessionsOf(document.key)
    .filter(({ pendingSend, mayRead }) => pendingSend === undefined && mayRead(document, [content]))
  const validators = new Map(idleSessions.map((one) => [one.program, one]))
  await Promise.all(
    [...validators.values()].map(async (session) => {
      const response = await session.link.request('check', texts).catch(() => undefined)
      if (response === undefined) return
      if (response.refusal !== '') {
        const error = describeRefusal(session, response.refusal)
        throw refused(configCatalog.format('config.refused', { error }))
      }
      session.traffic = response.traffic
      for (const key of Object.keys(session.program.declared)) unvalidatedKeys.delete(key)
    }),
  )
  for (const key of unvalidatedKeys) {
    const declared = declarationOf(document, key)
    if (declared !== undefined) await checkDeclared(key, declared, texts[key]!)
  }
}

/**
 * Rolls back a version that every instance has refused, so that newly started instances do not get
 * it.
 */
async function rollBackIfRefused(
  components: Components,
  previousDocument: Document,
  release: Release,
): Promise<void> {
  const { version, refusedCount, refusals } = release
  if (refusedCount === 0) return
  // A draining predecessor accepts every version, so the refusal of its successor counts for both.
  const document = components.store.get(previousDocument.key)
  const lineages = Map.groupBy(components.tracker.sessionsOf(document.key), ({ instance }) =>
    memberIdOf(instance),
  )
  const hasRefused = (one: Session): boolean => stateOf(document, one) === 'refused'
  if (!lineages.values().every((sessions) => sessions.some(hasRefused))) return
  const why = `version ${version} was refused by ${refusals[0]}`
  // Do not roll back if an instance has settings that are newer than `previousDocument`. The
  // rollback would overwrite those settings, which is worse than leaving a refused version
  // published.
  const { at } = versionOf(document, version)!
  const ahead = findInstancesAhead(components, previousDocument)
  if (ahead.some(({ applied }) => applied.at !== at)) throw refused(why)
  const author = { by: 'health gate', why }
  await components.store.commit(
    buildPublishCommand(
      components,
      previousDocument,
      contentOf(previousDocument),
      { ifVersion: version },
      author,
    ),
  )
  await components.tracker.waitForResponses(previousDocument.key, acknowledgeTimeoutMs)
  throw refused(`${why}; the version was rolled back`)
}
