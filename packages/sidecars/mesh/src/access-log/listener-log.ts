/** The access logs of one listener. This folder is loaded only if a listener has one. */
import type { Socket } from 'node:net'
import { messageOf, type Clock } from '@settee/kit/internal'
import { formatAddress } from '@settee/wire/internal'
import type { AccessLogConfig, ListenerConfig } from '../config/model.ts'
import { badConfig } from '../errors.ts'
import { checkDestination, createDestination } from './destinations.ts'
import { LogEntry, type EntryOwner, type LoggedConnection, type LoggedRequest } from './entry.ts'
import { compileFormat, fieldsOf } from './format.ts'
import { LineWriter, type WriterHost } from './writer.ts'

interface Client {
  readonly remoteAddress: string
}

/** The writers of a thread by destination. They outlive a configuration, with their lines. */
const writersByHost = new WeakMap<WriterHost, Map<string, LineWriter>>()
const portsByClient = new WeakMap<Client, Pick<LoggedConnection, 'clientPort' | 'localAddress'>>()
/** How long a destination may delay the end of the process. */
const finishTimeoutMs = 2000

export class ListenerLog implements EntryOwner {
  readonly clock: Clock
  readonly responseHeaderNames: readonly string[]
  readonly #listener: string
  readonly #outputs: readonly ((entry: LogEntry) => void)[]

  /** @throws SETTEE_MESH_BAD_CONFIG if a destination cannot be written. */
  constructor({ name, accessLogs = [] }: ListenerConfig, host: WriterHost) {
    this.clock = host.clock
    this.#listener = name
    this.responseHeaderNames = accessLogs
      .flatMap(({ format }) => fieldsOf(format))
      .flatMap((field) => (field.name === 'responseHeader' ? field.header.toLowerCase() : []))
    this.#outputs = accessLogs.map((config) => {
      const { format, maxBufferBytes } = config
      const writer = findWriter(config, name, host)
      const render = compileFormat(format)
      return (entry) => writer.add(render(entry), maxBufferBytes)
    })
  }

  /** Notes the ports of a new connection, which a closed socket no longer has. */
  onConnection(client: Client, socket: Socket | undefined): void {
    const { remotePort: clientPort, localAddress: host, localPort = 0 } = socket ?? {}
    portsByClient.set(client, { clientPort, localAddress: host && formatAddress(host, localPort) })
  }

  open(client: Client, request?: LoggedRequest, readTraceId?: () => string | undefined): LogEntry {
    const ports = portsByClient.get(client)
    const connection = { listener: this.#listener, client: client.remoteAddress, ...ports }
    return new LogEntry(this, connection, request, readTraceId)
  }

  /** Writes the line for a connection that the sidecar closes because of a limit or bad input. */
  writeRefusal(client: Client, reason: string, httpStatus: number | undefined): void {
    const entry = this.open(client)
    entry.outcome = 'refused'
    entry.status = httpStatus
    entry.failure = { code: 'SETTEE_MESH_BAD_REQUEST', message: reason }
    entry.write()
  }

  write(entry: LogEntry): void {
    for (const output of this.#outputs) output(entry)
  }
}

/** Resolves when all lines of the thread are written, or are reported as dropped. */
export async function finishLogs(host: WriterHost): Promise<void> {
  // A tunnel that has just been closed needs a turn of the event loop for each of its sockets.
  for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate)
  const writers = [...(writersByHost.get(host)?.values() ?? [])]
  await Promise.all(writers.map((writer) => writer.finish(finishTimeoutMs)))
}

function findWriter(
  { to, isOptional }: AccessLogConfig,
  listener: string,
  host: WriterHost,
): LineWriter {
  const writers = writersByHost.get(host) ?? new Map<string, LineWriter>()
  writersByHost.set(host, writers)
  // A disk that has failed since must not keep a new configuration or certificate out.
  const known = writers.get(to)
  if (known !== undefined) return known
  try {
    if (isOptional !== true) checkDestination(to)
  } catch (error) {
    const subject = `the access log ${to} of the listener "${listener}"`
    throw badConfig(`${subject} cannot be written: ${messageOf(error)}`)
  }
  const writer = new LineWriter(to, createDestination(to), host)
  writers.set(to, writer)
  return writer
}
