/** Runs one node of the key-value store as the main program of the process. */
import type { RunningApp } from '@settee/boot/internal'
import { onStopSignal, print } from '@settee/boot/internal/cli'
import { startKvNode, type KvNode, type KvServerOptions } from '../server/server.ts'
import { startAccessApp } from './access-app.ts'
import { startNodeApp } from './node-app.ts'
import { readNodeFlags } from './node-flags.ts'
import { readLimitFlags, type ServeOptions } from '../options.ts'

/** Resolves after SIGTERM or Ctrl-C, and rejects if the node fails. */
export async function serve(options: ServeOptions): Promise<void> {
  const nodeOptions = readNodeOptions(options)
  const stopRequest = new AbortController()
  const { signal } = stopRequest
  onStopSignal(['SIGTERM', 'SIGINT'], () => stopRequest.abort())
  let server: KvNode | undefined
  let accessApp: RunningApp | undefined
  const app = await startNodeApp(
    options,
    () => server?.monitor,
    () => accessApp?.context.access,
  )
  try {
    const { admission, token, meter, log } = app.context
    log.info(`/ready and /metrics are at ${app.listeners[0]!.address}`)
    accessApp = await startAccessApp(options, log)
    const access = accessApp?.context.access
    if (access !== undefined) admission.followRevocations(access)
    server = await startKvNode({ ...nodeOptions, access, admission, token, meter, log, signal })
    await runUntilStop(server, app, options, signal)
  } catch (error) {
    if (!signal.aborted) throw error
  } finally {
    await server?.close()
    await accessApp?.stop()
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
  const { 'kv.split-keys': splitKeys } = options
  return {
    ...readNodeFlags('serve', options),
    splitKeys: splitKeys === '' ? undefined : splitKeys.split(','),
    join: options['kv.join'],
    replace: options['kv.replace'],
    ...readLimitFlags(options),
  }
}
