/** Starts the processes of one side for one workload: the database, the server and the application. */
import { mkdtempDisposableSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import { startMysql } from '@settee/databases/mysql'
import { startPostgres } from '@settee/databases/postgres'
import { until } from '@settee/test-support/until'
import { startProcess, type Figures, type NodeProcess } from '../harness.ts'
import { setteeCommandOf } from '../installed.ts'
import { launchServer } from '../launch.ts'
import { cpuUsOf, familyCpuUsOf } from '../usage.ts'
import type { NamedProcess, Operations, Server, Turn } from './load.ts'
import type { Plan } from './plans.ts'
import { environmentWordsOf, loadProcessOf, verifyOwnCode, type Project } from './project.ts'

export interface Side {
  /** The Node processes. Each has loaded this side's Settee, and no other. */
  readonly processes: readonly NamedProcess[]
  /** As the running server reports it. */
  readonly serverVersion: string
  /** Returns the duration of the turn in ms. */
  runTurn(turn: Turn): Promise<number>
  /** Waits for all background work, and returns the latencies since the previous call. */
  settle(): Promise<Figures>
  readCpuUs(): { readonly all: number; readonly server: number }
}

/** The processes end with `stack`. */
export async function startSide(
  stack: AsyncDisposableStack,
  project: Project,
  plan: Plan,
): Promise<Side> {
  const { database: kind, usesShop, hasJournalInDatabase = false } = plan.workload
  const application = await startApplication(stack, project, plan)
  const database =
    kind && stack.adopt(await startDatabase(kind, hasJournalInDatabase), (one) => one.stop())
  const journalFlags = hasJournalInDatabase
    ? [`--journal=${database!.url}`, '--cluster.port=0']
    : []
  const ownServer = usesShop ? undefined : await startServer(stack, project, journalFlags)
  const argv = [`--url=${ownServer?.url}`, '--log.level=warn', '--observe.traces=false']
  // The application shuts down while its server and database still run.
  stack.defer(async () => {
    if (application.isRunning()) await application.ask('stop')
  })
  const setup = { argv: ownServer ? argv : [], databaseUrl: database?.url ?? '' }
  const shop = await application.ask<Operations['shop']>('start', setup)
  const server = ownServer ?? shop!.server
  const processes = [
    { name: 'application', pid: application.pid },
    { name: 'server', pid: server.pid },
    ...(shop?.services ?? []),
  ]
  verifyOwnCode(project, processes)
  return {
    processes,
    serverVersion: await readVersion(server),
    runTurn: (turn) => application.ask('runTurn', turn),
    settle: () => application.ask('settle'),
    readCpuUs() {
      const databaseUs = database ? familyCpuUsOf(database.pid) : 0
      const all = processes.reduce((sum, { pid }) => sum + cpuUsOf(pid), databaseUs)
      return { all, server: cpuUsOf(server.pid) }
    },
  }
}

async function startApplication(
  stack: AsyncDisposableStack,
  project: Project,
  { name, workloadName }: Plan,
): Promise<NodeProcess> {
  const node = [...environmentWordsOf(project), process.execPath]
  const child = await startProcess(loadProcessOf(project), [name, workloadName], [], node)
  stack.defer(() => child.stop())
  if (typeof child.ready === 'string') {
    const lack = child.ready.replaceAll(project.folder, '.')
    throw new Error(
      `${project.build.name} lacks a feature that the load of "${name}" needs: ${lack}`,
    )
  }
  return child
}

function startDatabase(
  kind: 'postgres' | 'mysql',
  isDurable: boolean,
): ReturnType<typeof startPostgres> {
  return kind === 'mysql' ? startMysql() : startPostgres(isDurable ? { args: ['--fsync=on'] } : {})
}

async function startServer(
  stack: AsyncDisposableStack,
  project: Project,
  journalFlags: readonly string[],
): Promise<Server> {
  const { path } = stack.use(mkdtempDisposableSync(join(project.folder, 'data-')))
  const port = await freePort()
  const anyPorts = ['tx', 'registry', 'observe'].map((name) => `--${name}.port=0`)
  const flags = [`--data=${path}`, `--http.port=${port}`, '--log.level=warn', ...anyPorts]
  const command = [...environmentWordsOf(project), ...setteeCommandOf(project.folder), 'server']
  const pid = await launchServer(stack, port, [...command, ...flags, ...journalFlags])
  const url = `http://127.0.0.1:${port}`
  await until(async () => (await fetch(`${url}/actuator/readiness`)).ok)
  return { pid, url }
}

async function readVersion({ url }: Server): Promise<string> {
  const response = await fetch(`${url}/api/v1/system/overview`)
  if (!response.ok) throw new Error(`the server's overview has the status ${response.status}`)
  return ((await response.json()) as { version: string }).version
}
