/**
 * The commands of the system API, which every process has: `overview`, `incidents`, `find`, `changes`.
 *
 *     2026-12-21 06:15:13  the rollback of "purchase order-42" has stopped; its rows stay locked until
 *                          an operator repairs the branch
 *                          http://127.0.0.1:7091/#/transactions/127.0.0.1:8091:7
 */
import { systemApi } from '@settee/boot/internal'
import { formatTarget, timelinePageLength } from '@settee/boot/internal/api'
import type { Chain, Change, Incident, Overview, TimelineEntry } from '@settee/boot/internal/api'
import {
  formatAge,
  formatBytes,
  formatInstant,
  lineWidth,
  paragraphs,
} from '@settee/boot/internal/cli'
import { print, printRed, renderFields, renderTable, section } from '@settee/boot/internal/cli'
import type { ModuleCli } from '@settee/boot/internal/cli'
import { wrapText } from '@settee/kit/internal'
import type { RunnableCommand } from '../cli/runnable-command.ts'
import { revertCommand } from './revert.ts'
import { verifyCommand } from './verify.ts'

const { incidents, find, changes } = systemApi.methods
const maxOverviewIncidents = 5

/** @param loadCommands returns all commands, to name those of refused changes. */
export function createSystemCli(
  loadCommands: () => Promise<readonly RunnableCommand[]>,
): ModuleCli<typeof systemApi.methods> {
  return {
    methods: {
      overview: {
        async run({ isJson, client, requests: [request] }, runDefault) {
          if (isJson) return runDefault()
          const overview = await client.call(systemApi.methods.overview, request)
          // The count remains if the list cannot be read.
          const items =
            overview.incidentCount > 0 ? await client.call(incidents).catch(() => []) : []
          print(renderOverview(overview, items))
        },
      },
      incidents: {
        async run({ isJson, client, options }, runDefault) {
          if (isJson) return runDefault()
          const [consoleUrl] = String(options['url']).split(',', 1)
          print(renderIncidents(consoleUrl!, await client.call(incidents)))
        },
      },
      find: {
        async run({ isJson, client, requests: [request] }, runDefault) {
          if (isJson) return runDefault()
          const entries = await client.call(find, request)
          if (entries.length === timelinePageLength)
            print(
              `For older entries, add --skip ${Number(request!['skip'] ?? 0) + entries.length}\n`,
            )
          printTimeline(String(request!['key']), entries)
        },
      },
      changes: {
        async run({ isJson, client, requests: [request] }, runDefault) {
          if (isJson) return runDefault()
          const items = await client.call(changes, request)
          print(renderChanges(items, await loadCommands()))
          const oldestId = items.at(-1)?.id ?? 0
          if (items.length === request!['limit'] && oldestId > 1)
            print(`\nFor older changes, add --before ${oldestId}`)
        },
      },
      chain: { render: renderChain },
      exportChanges: { render: (chainExport) => JSON.stringify(chainExport, undefined, 2) },
      noteBreak: {
        name: 'acknowledge-break',
        render: renderChain,
      },
    },
    commands: [revertCommand, verifyCommand],
  }
}

function renderOverview(overview: Overview, items: readonly Incident[]): string {
  const { name, namespace, version, startedAt, now, dataDir, node } = overview
  return paragraphs(
    renderFields({
      name,
      namespace,
      version,
      started: `${formatInstant(startedAt)} (${formatAge(now - startedAt)} ago)`,
      memory: formatBytes(overview.memoryBytes),
      state: overview.journal,
      messages: overview.messageStore,
      'data folder': dataDir ?? (overview.journal ? 'none' : 'none; state is in memory only'),
      login: overview.hasLogin === true && 'enabled',
      node: node && `${node.id} (${node.role})`,
      'silent nodes': node?.silent.join(', '),
      starting: node?.starting?.join(', '),
      incidents: overview.incidentCount,
    }),
    section(
      'Not ready',
      renderFields(
        Object.fromEntries(overview.notReadyReasons.map((one) => [one.module, one.message])),
      ),
    ),
    section(
      items.length > maxOverviewIncidents ? `First ${maxOverviewIncidents} incidents` : 'Incidents',
      items
        .slice(0, maxOverviewIncidents)
        .map((one) => renderEntry(one.since, [one.message]))
        .join('\n'),
    ),
    renderTable(overview.listeners, {
      columns: {
        module: (one) => one.name,
        address: (one) => one.address,
        protocol: (one) => one.protocol,
        connections: (one) => one.connectionCount,
      },
      uncut: ['module', 'address'],
    }),
  )
}

function renderChain({ head, linkCount, break: chainBreak }: Chain): string {
  return renderFields({
    head,
    links: linkCount,
    break:
      chainBreak === null ? 'none' : `at link ${chainBreak.link}, with the mark ${chainBreak.mark}`,
  })
}

function printTimeline(key: string, entries: readonly TimelineEntry[]): void {
  if (entries.length === 0) {
    const message =
      `Nothing was found for ${JSON.stringify(key)}. You can search for any id, a business key such ` +
      'as order-42, an attribute such as customer=c42, or a part of a name. ' +
      'A message is found by its keys or its id, not by its body.'
    print(wrapText(message, lineWidth).join('\n'))
  }
  for (const entry of entries) {
    const { at, subject, why, count, lastAt, needsOperator } = entry
    const message = describeEntry(entry)
    const repeats = count === 1 ? '' : `, ${count} times, last at ${formatInstant(lastAt)}`
    const line = renderEntry(at, [`${subject}: ${message}${inParentheses(why)}${repeats}`])
    if (needsOperator) printRed(line)
    else print(line)
  }
}

/** The console's words for the API's statuses of sagas and workflows. The command line imports no service. */
const statusWords = new Map([
  ['dead', 'cannot be run'],
  ['troubled', 'stuck'],
  ['queued', 'waiting for a worker'],
  ['resting', 'waiting'],
  ['unknown', 'outcome unknown'],
  ['timedOut', 'timed out'],
])

function labelStatus(module: string, value: string): string {
  if (module !== 'saga' && module !== 'workflow') return value
  return statusWords.get(value) ?? value
}

function describeEntry({ module, message, values: { status } }: TimelineEntry): string {
  if (typeof status !== 'string' || !message.endsWith(` ${status}`)) return message
  return message.slice(0, -status.length) + labelStatus(module, status)
}

function renderIncidents(consoleUrl: string, items: readonly Incident[]): string {
  if (items.length === 0) return 'No incidents.'
  // A colon needs no escape in a path, and without the escape the xid can be copied.
  const linkOf = ({ page }: Incident): string => `${consoleUrl}/#${page.replaceAll('%3A', ':')}`
  return items.map((one) => renderEntry(one.since, [one.message, linkOf(one)])).join('\n')
}

function renderChanges(items: readonly Change[], commands: readonly RunnableCommand[]): string {
  if (items.length === 0) return 'The change log is empty.'
  const entries = items.map((change) => {
    const { id, module, at, by, why, before, after, outcome, refusal, undo } = change
    const status = outcome === 'underWay' ? 'in progress' : outcome
    return renderEntry(at, [
      `${by}: ${describeChange(change, commands)}${inParentheses(why)}`,
      ...(before === '' ? [] : [`before: ${labelStatus(module, before)}`]),
      ...(after === '' ? [] : [`after: ${labelStatus(module, after)}`]),
      ...(outcome === 'done' ? [] : [refusal === '' ? status : `${status}: ${refusal}`]),
      ...(undo === null ? [] : [`to revert: settee revert ${id}`]),
    ])
  })
  return entries.join('\n')
}

/** A refused change is named by its command. */
function describeChange(change: Change, commands: readonly RunnableCommand[]): string {
  if (change.outcome !== 'refused') return change.message
  const command = commands.find(
    ({ api }) => api !== undefined && api.module === change.module && api.name === change.method,
  )
  if (command === undefined) return change.message
  return `tried ${command.words} ${formatTarget(change.request)}`.trimEnd()
}

function inParentheses(why: string): string {
  return why === '' ? '' : ` (${why})`
}

/** Renders the time on the left and the texts on the right. Each text starts on a new line. */
function renderEntry(at: number, texts: readonly string[]): string {
  const time = `  ${formatInstant(at)}  `
  const lines = texts.flatMap((text) => wrapText(text, lineWidth - time.length))
  return time + lines.join(`\n${' '.repeat(time.length)}`)
}
