/** Starts Settee's control plane, worker and caller for the benchmark. */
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

/**
 * Fills the compile cache as the CLI does. Otherwise each thread holds 30 MB for the TypeScript
 * parser. Node keeps a separate cache for each set of flags.
 */
export async function keepCompiledCode(nodeFlags?: readonly string[]): Promise<void> {
  process.env['NODE_COMPILE_CACHE'] ??= join(tmpdir(), 'node-compile-cache')
  await using stack = new AsyncDisposableStack()
  const server = await startServer(stack, await makeDataDir(stack), nodeFlags)
  await startWorker(stack, server)
  await server.ask('startTraces')
}

export async function makeDataDir(stack: AsyncDisposableStack): Promise<string> {
  return stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-scheduler-'))).path
}

export async function startServer(
  stack: AsyncDisposableStack,
  dataDir: string,
  nodeFlags?: readonly string[],
): Promise<Server> {
  const child = await startChild(stack, 'server-process.ts', [`--data=${dataDir}`], nodeFlags)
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
  const { enqueue, enqueueMany } = jobs(caller.context)
  return {
    label,
    storePid: server.pid,
    worker,
    enqueue: (payload) => enqueue('call', payload),
    enqueueAll: (all) =>
      enqueueMany(
        'call',
        all.map((payload) => ({ payload })),
      ),
    openCount: () => server.ask('openCount'),
  }
}

export function argvOf({ url }: Server, isTraced: boolean): string[] {
  return [`--url=${url}`, '--log.level=warn', `--observe.traces=${isTraced}`]
}
