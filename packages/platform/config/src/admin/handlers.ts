/** The handlers of the admin API. */
import { bootError, type ApiCall, type ApiHandlers } from '@settee/boot/internal'
import { nearestOf } from '@settee/kit/internal'
import { isInternalGroup, type configApi } from '../api.ts'
import { idOf, versionOf, type Document, type DocumentKey } from '../core/store.ts'
import { configError, refused } from '../errors.ts'
import { keyOf } from '../server/instance-tracker.ts'
import { forget, isForgotten } from './forget.ts'
import { describeApplication, describeDocument, describeRollout } from './read-model.ts'
import { listVersions, summarize } from './read-model.ts'
import {
  findInstancesAhead,
  publish,
  commitVersion,
  setValues,
  type PublishOptions,
} from '../server/publish.ts'
import type { Components } from '../server/components.ts'
import { internalGroupError } from '../server/rights.ts'
import { contentOf, declarationOf, diffContent, isSettings, showContent } from '../server/values.ts'
import { describeRolloutEnd } from '../server/change-log.ts'
import { configCatalog } from '../message-catalog.ts'

type Handlers = ApiHandlers<typeof configApi.methods>

export function createHandlers(components: Components): Handlers {
  return {
    ...serveSettings(components),
    ...serveRollouts(components),
    ...serveDocuments(components),
  }
}

function serveSettings(components: Components) {
  const { store } = components
  const documentToChange = (request: {
    application: string
    namespace: string
    undeclared: boolean
  }) =>
    request.undeclared
      ? store.get(keyOf(request))
      : requireDocument(components, keyOf(request), '; start it first, or pass --undeclared')
  return {
    applications: () =>
      [...store.documents.values()]
        .filter((document) => isSettings(document) && !isForgotten(components, document))
        .toSorted((a, b) => (idOf(a.key) < idOf(b.key) ? -1 : 1))
        .map((document) => summarize(components, document)),
    show: (request) =>
      describeApplication(components, requireDocument(components, keyOf(request)), request.skip),
    set: (request, call) => setValues(components, documentToChange(request), request, call),
    unset(request, call) {
      const values = Object.fromEntries(request.keys.map((key) => [key, null]))
      return setValues(
        components,
        requireDocument(components, keyOf(request)),
        { ...request, values },
        call,
      )
    },
    replace(request, call) {
      const content = JSON.stringify(request.values)
      return publish(components, documentToChange(request), { ...request, content }, call)
    },
    forget: (request, call) =>
      forget(components, requireDocument(components, keyOf(request)), request, call),
    async adopt(request, call) {
      // Adopts the version that most instances have. The newest version may come from a rollout
      // that never passed the health gate.
      const sessionsByVersion = Map.groupBy(
        findInstancesAhead(components, requireDocument(components, keyOf(request))),
        ({ applied }) => applied.at,
      )
      const largestGroup = [...sessionsByVersion.values()]
        .toSorted((a, b) => a.length - b.length)
        .at(-1)
      if (largestGroup === undefined)
        throw refused(
          `no instance of "${request.application}" has newer settings than the control plane`,
        )
      // Queries every instance of the group, because an instance that started from its cache may
      // lack the secrets.
      const responses = await Promise.all(
        largestGroup.map(({ link }) => link.request('read', null)),
      )
      const texts = responses
        .map((one) => Object.entries(one))
        .reduce((a, b) => (b.length > a.length ? b : a))
      const document = requireDocument(components, keyOf(request))
      // Drops undeclared keys unless an instance uses them, because they may be secrets.
      const undeclared = largestGroup.some(({ usesUndeclared }) => usesUndeclared)
      const entries = texts.filter(([key]) => undeclared || declarationOf(document, key))
      const content = JSON.stringify(Object.fromEntries(entries))
      return publish(components, document, { ...request, content, undeclared }, call)
    },
  } satisfies Partial<Handlers>
}

function serveRollouts(components: Components) {
  const { rollouts } = components
  return {
    async rollout(
      { application, namespace, values, ifVersion, dryRun, undeclared, ...planOptions },
      call,
    ) {
      const plan = { ...planOptions, steps: planOptions.steps.split(',').map(Number) }
      const document = requireDocument(components, keyOf({ application, namespace }))
      const request = { values, ifVersion, dryRun, undeclared, plan }
      const release = await setValues(components, document, request, call)
      const namespaceFlag = namespace === 'default' ? '' : ` --namespace ${namespace}`
      const outcome =
        release.version === document.version
          ? `no rollout: ${dryRun ? 'this is a dry run' : 'no value has changed'}`
          : `the rollout has begun with ${plan.steps[0]} % of the ${plan.shareOf}; follow it with: settee config show ${application}${namespaceFlag}`
      return { outcome, ...release }
    },
    async advance(request, { describe }) {
      const document = requireDocument(components, keyOf(request))
      const rollout = rolloutOf(document, request.ofVersion)
      const updatedDocument = await rollouts.advance(document, rollout, request.all)
      const view = describeRollout(components, updatedDocument)
      if (view.state === 'released') describeEnd(updatedDocument, describe)
      else {
        describe({
          message: `advanced the rollout of version ${view.version} of "${request.application}"`,
          before: `${view.steps[rollout.step]} %`,
          after: `${view.steps[view.step]} %`,
        })
      }
      return view
    },
    async abort(request, { by, describe }) {
      const document = requireDocument(components, keyOf(request))
      const { version, state } = rolloutOf(document, request.ofVersion)
      if (state === 'takenBack') {
        describe({
          message: `acknowledged the automatic rollback of version ${version} of "${request.application}"`,
        })
        return describeRollout(components, await rollouts.acknowledge(document))
      }
      const reason = configCatalog.format('config.aborted', { by })
      const updatedDocument = await rollouts.end(document, 'aborted', reason)
      describeEnd(updatedDocument, describe)
      return describeRollout(components, updatedDocument)
    },
  } satisfies Partial<Handlers>
}

function describeEnd(document: Document, describe: ApiCall['describe']): void {
  const { undo, ...difference } = describeRolloutEnd(document)
  describe({ ...difference, ...(undo && { undo }) })
}

function serveDocuments(components: Components) {
  const { store } = components
  return {
    history: (key) => listVersions(requireDocument(components, key)),
    difference(request) {
      const document = requireDocument(components, request)
      const { to = document.version, from = versionOf(document, to)?.base ?? 0 } = request
      return diffContent(document, contentAt(document, from), contentAt(document, to))
    },
    revert(request, call) {
      const document = requireDocument(components, request)
      if (components.unreadableVersions.get(idOf(request)) !== document.version)
        refuseInternalGroup(request)
      const type = versionOf(document, request.to)?.type
      const options = { ...withVersion(request, document), type }
      return commitVersion(components, document, contentAt(document, request.to), options, call)
    },
    documents: ({ limit, skip }) =>
      [...store.documents.values()]
        .filter((one) => contentOf(one) !== null)
        .map((one) => describeDocument(one, versionOf(one)!))
        .toSorted((a, b) => b.at - a.at)
        .slice(skip, skip + limit),
    document(request) {
      const document = requireDocument(components, request)
      const { atVersion = document.version } = request
      const content = contentAt(document, atVersion)
      if (content === null) throw notFound(`the document "${request.dataId}" has no content`)
      const row = describeDocument(document, versionOf(document, atVersion)!)
      return { ...row, content: showContent(document, content) }
    },
    publish(request, call) {
      refuseInternalGroup(request)
      const document = store.get(request)
      return publish(components, document, withVersion(request, document), call)
    },
    remove(request, call) {
      refuseInternalGroup(request)
      const document = requireDocument(components, request)
      return commitVersion(components, document, null, withVersion(request, document), call)
    },
  } satisfies Partial<Handlers>
}

/** Keeps a change from replacing a version that a Nacos client is just publishing. */
function withVersion<Request extends PublishOptions>(
  request: Request,
  { version }: Document,
): Request {
  return { ...request, ifVersion: request.ifVersion ?? version }
}

function refuseInternalGroup({ group }: DocumentKey): void {
  if (isInternalGroup(group)) throw refused(internalGroupError(group).message)
}

/** @param remedy ends the message, unless a similar name exists. */
function requireDocument({ store }: Components, key: DocumentKey, remedy = ''): Document {
  const document = store.documents.get(idOf(key))
  if (document !== undefined) return document
  const siblings = [...store.documents.values()]
    .map((one) => one.key)
    .filter(({ namespace, group }) => namespace === key.namespace && group === key.group)
  const nearestName = nearestOf(
    key.dataId,
    siblings.map(({ dataId }) => dataId),
  )
  const advice = nearestName === undefined ? remedy : `; did you mean "${nearestName}"?`
  const problem = isSettings(store.get(key))
    ? `no application "${key.dataId}" has ever run`
    : `there is no document "${key.dataId}" of the group "${key.group}"`
  throw notFound(`${problem} in the namespace "${key.namespace}"${advice}`)
}

function contentAt(document: Document, version: number): string | null {
  if (version === 0 || versionOf(document, version)) return contentOf(document, version)
  throw notFound(
    `the history of "${document.key.dataId}" has no version ${version}; settee config history lists the versions`,
  )
}

function rolloutOf({ key, rollout }: Document, version = rollout?.version) {
  if (rollout === undefined) throw notFound(`"${key.dataId}" has no rollout`)
  if (rollout.version === version) return rollout
  const problem = `the rollout of version ${version} of "${key.dataId}" has ended`
  throw configError(
    'SETTEE_CONFIG_CONFLICT',
    `${problem}; the latest rollout is for version ${rollout.version}`,
  )
}

function notFound(message: string): Error {
  return bootError('SETTEE_HTTP_NOT_FOUND', message)
}
