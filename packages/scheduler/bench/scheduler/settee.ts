/** Our control plane, worker and caller. */
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { versionOf, type NodeProcess } from '@settee/bench'
import { createApp, jobs } from 'settee'
import { startChild, type System } from './system.ts'

export const label: System['label'] = {
  system: 'settee',
  version: await versionOf('@settee/scheduler'),
  ours: true,
}

export interface Server extends NodeProcess {
  readonly pid: number
  readonly url: string
}

/** As the command does: else each control plane holds the 50 MB of what reads TypeScript. */
export async function keepCompiledCode(): Promise<void> {
  process.env['NODE_COMPILE_CACHE'] ??= join(tmpdir(), 'node-compile-cache')
  await using stack = new AsyncDisposableStack()
  await startWorker(stack, await startServer(stack, await makeDataDir(stack)))
}

export async function makeDataDir(stack: AsyncDisposableStack): Promise<string> {
  return stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-scheduler-'))).path
}

export async function startServer(stack: AsyncDisposableStack, dataDir: string): Promise<Server> {
  const child = await startChild(stack, 'server-process.ts', [`--data=${dataDir}`])
  return { ...child, ...(child.ready as Pick<Server, 'pid' | 'url'>) }
}

export function startWorker(
  stack: AsyncDisposableStack,
  server: Server,
  isTraced = false,
): Promise<NodeProcess> {
  return startChild(stack, 'worker-process.ts', argvOf(server, isTraced))
}

export async function startSettee(
  stack: AsyncDisposableStack,
  { isTraced = false } = {},
): Promise<System> {
  const server = await startServer(stack, await makeDataDir(stack))
  const worker = await startWorker(stack, server, isTraced)
  const caller = await createApp({ name: 'caller' }).start({ argv: argvOf(server, isTraced) })
  stack.defer(() => caller.stop())
  const { enqueue } = jobs(caller.house)
  return {
    label,
    storePid: server.pid,
    worker,
    enqueue: (payload) => enqueue('call', payload),
    // There is no call for many: those of one turn travel together.
    enqueueAll: (all) => Promise.all(all.map((payload) => enqueue('call', payload))),
    openCount: () => server.ask('openCount'),
  }
}

function argvOf({ url }: Server, isTraced: boolean): string[] {
  return [`--url=${url}`, '--log.level=warn', `--observe.traces=${isTraced}`]
}
