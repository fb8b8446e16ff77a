/** Runs one node of the key-value store as the main program of the process. */
import type { RunningApp } from '@settee/boot/internal'
import { onStopSignal, print, usageError } from '@settee/boot/internal/cli'
import { parseRaftUrl } from '@settee/raft/internal'
import { startKvNode, type KvNode, type KvServerOptions } from '../server/server.ts'
import { startNodeApp } from './node-app.ts'
import { readLimitFlags, type ServeOptions } from './options.ts'

/** Resolves after SIGTERM or Ctrl-C, and rejects if the node fails. */
export async function serve(options: ServeOptions): Promise<void> {
  const nodeOptions = readNodeOptions(options)
  const stopRequest = new AbortController()
  const { signal } = stopRequest
  onStopSignal(['SIGTERM', 'SIGINT'], () => stopRequest.abort())
  let server: KvNode | undefined
  const app = await startNodeApp(options, () => server?.monitor)
  try {
    const { admission, token, meter, log } = app.context
    log.info(`/ready and /metrics are at ${app.listeners[0]!.address}`)
    server = await startKvNode({ ...nodeOptions, admission, token, meter, log, signal })
    await runUntilStop(server, app, options, signal)
  } catch (error) {
    if (!signal.aborted) throw error
  } finally {
    await server?.close()
    await app.stop()
  }
}

async function runUntilStop(
  server: KvNode,
  { context }: RunningApp,
  options: ServeOptions,
  signal: AbortSignal,
): Promise<void> {
  const { name, address } = server.node
  if (signal.aborted) return
  signal.addEventListener('abort', () => void server.close())
  if (options['kv.join'] && server.status()[0]?.group.role === 'outside')
    context.log.info(`waits for: settee kv add-member ${name} ${address}`)
  await server.ready
  print(`The node "${name}" is ready at ${address}; Ctrl-C stops it.`)
  const cause = await server.stopped
  if (cause !== undefined) throw cause
}

function readNodeOptions(options: ServeOptions): KvServerOptions {
  const { data: dir, 'kv.name': name, 'kv.url': url, 'kv.split-keys': splitKeys } = options
  if (name === '' || dir === '' || url.isEmpty)
    throw usageError('usage: settee kv serve --kv.name NAME --data DIR --kv.url raft://…')
  const { entries, options: query } = parseRaftUrl(url.reveal())
  const members = Object.fromEntries(entries.map((one) => [one.name ?? '', one.address]))
  if ('' in members || query.size > 0)
    throw usageError(`--kv.url must have the form raft://${name}=HOST:PORT,NAME=HOST:PORT,…`)
  if (!Object.hasOwn(members, name)) {
    const names = Object.keys(members).join(', ')
    throw usageError(`--kv.url has no entry "${name}"; add it, or set --kv.name to one of ${names}`)
  }
  return {
    name,
    dir,
    members,
    ...(options.host !== '' && { host: options.host }),
    splitKeys: splitKeys === '' ? undefined : splitKeys.split(','),
    join: options['kv.join'],
    replace: options['kv.replace'],
    ...readLimitFlags(options),
  }
}
