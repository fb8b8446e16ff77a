/** `settee registry`. */
import {
  cliError,
  describeOmitted,
  formatInstant,
  formatMs,
  paragraphs,
} from '@settee/boot/internal/cli'
import {
  quoteArgument,
  quoteName,
  renderFields,
  renderTable,
  section,
} from '@settee/boot/internal/cli'
import {
  usageError,
  type CommandContext,
  type Fields,
  type ModuleCli,
} from '@settee/boot/internal/cli'
import { isSetteeError, several } from '@settee/kit/internal'
import { labelOf } from './admin/scope.ts'
import { registryApi, type CheckedInstance, type Endpoint, type Overrides } from './api.ts'
import type { ServiceDetail, ServiceSummary, Subscriber } from './api.ts'
import { parsePairs } from './health/instance.ts'

export const cli: ModuleCli<typeof registryApi.methods> = {
  summary: 'Registered services, their providers and subscribers.',
  methods: {
    services: { name: 'list', render: renderServices },
    service: { name: 'show', run: showService, render: renderService },
    release: {
      render: ({ releasedCount }, { dataId }) =>
        `Removed ${several(releasedCount, 'offline endpoint')} of ${quoteName(dataId)}.`,
    },
    // `settee application show` prints this.
    applications: false,
    totals: false,
    // `settee apply` sends this.
    setInstances: false,
    drains: {
      render: (drains) =>
        renderTable(drains, {
          columns: { ...instanceColumns, ...authorColumns },
          uncut: ['application', 'address'],
          empty: 'No instance is drained.',
        }),
    },
    drain: {
      render: (one) =>
        paragraphs(
          `Drained the instance ${nameOf(one)}. Its consumers and jobs keep running.`,
          renderUnserved(one),
          `Undo this with: settee registry undrain ${argumentsOf(one)}`,
        ),
    },
    undrain: {
      render: (one) => `The instance ${nameOf(one)} is no longer drained.`,
    },
    overrides: { render: renderOverrides },
    setWeight: {
      render: (one) =>
        paragraphs(
          `The instance ${nameOf(one)} has the weight ${one.weight}.`,
          renderUnserved(one),
          `Return to its published weight with: settee registry reset-weight ${argumentsOf(one)}`,
        ),
    },
    resetWeight: {
      render: (one) => `The instance ${nameOf(one)} has its published weight again.`,
    },
    block: {
      render: (one) =>
        paragraphs(
          `Blocked ${one.ip}, which has ${several(one.endpointCount, 'endpoint')}. It receives no pushes.`,
          renderUnserved(one),
          `Undo this with: settee registry unblock ${one.ip}`,
        ),
    },
    unblock: { render: ({ ip }) => `${ip} is no longer blocked.` },
    pause: {
      render: () =>
        paragraphs(
          'Paused all pushes. Subscribers keep their lists, and new ones get none.',
          'Undo this with: settee registry resume',
        ),
    },
    resume: { render: () => 'Resumed the pushes.' },
    instances: { render: renderInstances },
    addInstance: {
      completeRequests: (requests) => requests.map(readMetadata),
      run: addInstance,
      render: (_response, { dataId, address }) =>
        paragraphs(
          `Added the static instance ${quoteName(address)} of ${quoteName(dataId)}.`,
          'It is listed while its check passes; see settee registry instances.',
        ),
    },
    removeInstance: {
      render: (_response, { dataId, address }) =>
        `Removed the static instance ${quoteName(address)} of ${quoteName(dataId)}.`,
    },
  },
}

interface Instance {
  readonly application: string
  readonly address: string
}

const instanceColumns = {
  application: (one: Instance) => one.application,
  address: (one: Instance) => one.address,
  state: (one: { isRegistered: boolean }) => (one.isRegistered ? 'registered' : 'not registered'),
}
const authorColumns = {
  since: (one: { since: number }) => formatInstant(one.since),
  by: (one: { by: string }) => one.by,
}

function nameOf({ application, address }: Instance): string {
  return `${quoteName(address)}${application && ` of ${quoteName(application)}`}`
}

function argumentsOf({ application, address }: Instance): string {
  return `${quoteArgument(application || '-')} ${quoteArgument(address)}`
}

function renderUnserved({ unserved }: { readonly unserved: readonly string[] }): string | false {
  return (
    unserved.length > 0 &&
    `These services have no provider now: ${unserved.map(quoteName).join(', ')}.`
  )
}

/** Of a repeated flag only the last counts, which would drop metadata without a message. */
async function addInstance(
  { argv }: CommandContext,
  runDefault: () => Promise<void>,
): Promise<void> {
  if (argv.filter((argument) => /^--metadata(=|$)/.test(argument)).length > 1)
    throw usageError('--metadata is given twice; give it once, as KEY=VALUE,KEY=VALUE')
  await runDefault()
}

function readMetadata({ metadata, ...request }: Fields): Fields {
  if (typeof metadata !== 'string') return request
  const pairs = parsePairs(metadata)
  if (pairs !== undefined) return { ...request, metadata: pairs }
  throw usageError(`--metadata is ${quoteName(metadata)}, but must be KEY=VALUE,KEY=VALUE`)
}

function renderServices(services: readonly ServiceSummary[]): string {
  return renderTable(services, {
    columns: {
      service: (one) => labelOf(one.dataId, one),
      endpoints: (one) =>
        one.endpointCount +
        (one.keptCount > 0 ? ` (${one.keptCount} kept)` : '') +
        (one.drainedCount > 0 ? ` (${one.drainedCount} drained)` : '') +
        (one.blockedCount > 0 ? ` (${one.blockedCount} blocked)` : ''),
      subscribers: (one) => one.subscriberCount,
      changed: (one) => formatInstant(one.changedAt),
    },
    empty: 'No services.',
  })
}

function renderService(
  service: ServiceDetail,
  request?: { limit?: number | undefined; skip?: number },
): string {
  const { dataId, group, version, changedAt, endpoints, subscribers } = service
  const { namespace, namesakes, silentNodes } = service
  const omitted = (count: number, shown: readonly unknown[]): string | false =>
    shown.length === request?.limit &&
    describeOmitted(count - shown.length - (request.skip ?? 0), '--text')
  return paragraphs(
    renderFields({ service: dataId, namespace, group, version, changed: formatInstant(changedAt) }),
    section('Endpoints', renderEndpoints(endpoints)),
    omitted(service.endpointCount, endpoints),
    section('Subscribers', renderSubscribers(subscribers, version)),
    omitted(service.subscriberCount, subscribers),
    silentNodes.length > 0 &&
      `The subscribers of these nodes are missing, because they have not responded: ${silentNodes.join(', ')}.`,
    section(
      'Other services with this name (choose one with --namespace and --group)',
      renderTable(namesakes, {
        columns: { namespace: (one) => one.namespace, group: (one) => one.group },
      }),
    ),
  )
}

/** The metadata of more endpoints would push their table off the screen. */
const maxDescribedEndpoints = 10

function renderEndpoints(endpoints: readonly Endpoint[]): string {
  return renderTable(endpoints, {
    columns: {
      address: (one) => one.address,
      application: (one) => one.application,
      zone: (one) => one.zone,
      weight: ({ weightOverride, attributes }) =>
        typeof weightOverride === 'number'
          ? `${weightOverride} (set)`
          : (attributes['weight'] ?? attributes['_WEIGHT']),
      tag: (one) => one.attributes['dubbo.tag'],
      protocol: (one) => one.protocol,
      registered: (one) => formatInstant(one.registeredAt),
      state: describeState,
    },
    optional: ['zone', 'tag', 'registered'],
    footnote: (one) => endpoints.length <= maxDescribedEndpoints && describeMetadata(one),
    empty: '  none',
  })
}

/** Omits the names that have a column. */
function describeMetadata({ address, attributes }: Endpoint): string | false {
  const pairs = Object.entries(attributes)
    .filter(([name]) => !['weight', '_WEIGHT', 'dubbo.tag'].includes(name))
    .map(([name, value]) => `${name}=${JSON.stringify(value)}`)
  return pairs.length > 0 && `Metadata of ${address}: ${pairs.join(', ')}`
}

function describeState({ isKept, isDrained, isBlocked }: Endpoint): string {
  if (isDrained || isBlocked) return isDrained ? 'drained' : 'blocked'
  return isKept ? 'offline, kept by protection' : 'online'
}

function renderSubscribers(subscribers: readonly Subscriber[], version: number): string {
  return renderTable(subscribers, {
    columns: {
      address: (one) => one.address,
      application: (one) => one.application,
      zone: (one) => one.zone,
      protocol: (one) => one.protocol,
      list: (one) =>
        one.isBlocked
          ? 'blocked'
          : (one.isUpToDate ?? one.pushedVersion >= version)
            ? 'up to date'
            : 'outdated',
      'push delay': ({ pushDelayMs }) =>
        typeof pushDelayMs === 'number' ? formatMs(pushDelayMs) : null,
      ...(subscribers.some(({ node }) => node) && { node: (one: Subscriber) => one.node }),
    },
    optional: ['zone'],
    empty: '  none',
  })
}

function renderOverrides({ weights, blocks, pause, lastProviderOf = [] }: Overrides): string {
  const weightTable = renderTable(weights, {
    columns: { ...instanceColumns, weight: (one) => one.weight, ...authorColumns },
    uncut: ['application', 'address'],
  })
  return (
    paragraphs(
      pause !== null &&
        `${quoteName(pause.by)} paused the pushes at ${formatInstant(pause.since)}.`,
      lastProviderOf.length > 0 &&
        `This address is the last provider of ${lastProviderOf.map(quoteName).join(', ')}.`,
      section('Weights', weightTable),
      section(
        'Blocked',
        renderTable(blocks, { columns: { ip: (one) => one.ip, ...authorColumns } }),
      ),
    ) || 'No weight is set, no address is blocked, and pushes are not paused.'
  )
}

function renderInstances(instances: readonly CheckedInstance[]): string {
  return renderTable(instances, {
    columns: {
      service: (one) => labelOf(one.dataId, one),
      address: (one) => one.address,
      check: (one) => `${one.check} ${one.checkPath}`.trim(),
      health: (one) => one.state,
      list: (one) => one.listing,
      since: (one) => formatInstant(one.since),
    },
    uncut: ['service', 'address', 'health'],
    optional: ['since', 'check'],
    footnote: (one) =>
      one.lastError !== '' &&
      `Last error of ${labelOf(one.dataId, one)} at ${one.address}: ${one.lastError}`,
    empty: 'No static instances.',
  })
}

/** Also accepts a name without its version or protocol, if exactly one service has that name. */
async function showService(
  { requests: [request = {}], client }: CommandContext,
  runDefault: (requests?: readonly Fields[]) => Promise<void>,
): Promise<void> {
  try {
    await runDefault()
  } catch (error) {
    if (!isSetteeError(error) || error.details?.['status'] !== 404) throw error
    const { dataId: _dataId, text: _text, limit: _limit, skip: _skip, ...scope } = request
    const name = String(request['dataId'])
    const services = await client.call(registryApi.methods.services, scope)
    const matches = [...new Set(services.map(({ dataId }) => dataId))].filter(
      (dataId) => dataId.startsWith(`${name}:`) || dataId.startsWith(`${name}@`),
    )
    if (matches.length === 0) throw error
    if (matches.length > 1) {
      const message = `several services match ${quoteName(name)}; choose one of ${matches.map(quoteName).join(', ')}`
      throw cliError('SETTEE_CLI_REFUSED', message)
    }
    await runDefault([{ ...request, dataId: matches[0] }])
  }
}
