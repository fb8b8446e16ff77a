/**
 * Measures the startup of the control plane from sources, from spawning the process until it
 * reports that it is ready, one start at a time. On an idle machine `settee dev` takes less than a
 * second, and with ten more services the control plane takes less than 400 ms of CPU time and 100
 * MB. The trace thread is added at the first trace or trace query, and the router and Node's
 * `Request` at the first request. There is no peer.
 *
 * The case `start` measures that. The case `restart` is the time from writing a file of a small service until `settee dev` has
 * stopped that service and the new process is ready.
 */
import { execFileSync, fork } from 'node:child_process'
import { once } from 'node:events'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  casesOf,
  createReport,
  fromAsync,
  measure,
  versionOf,
  type BenchOptions,
  type Figures,
  type Row,
} from '@settee/bench'
import type { Usage } from './dev/large-process.ts'
import { startProject } from './dev/project.ts'

const settee = fileURLToPath(import.meta.resolve('settee/bin'))
const large = fileURLToPath(new URL('dev/large-process.ts', import.meta.url))
const flags = [
  '--http.port=0',
  '--tx.port=0',
  '--registry.port=0',
  '--observe.port=0',
  '--data=',
  '--log.level=warn',
]

/** The folder in which the command caches compiled code. */
const env = { ...process.env, NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache') }

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('dev', options)
  const version = await versionOf('settee')
  // Fills the compile cache, which a killed process does not write.
  execFileSync(process.execPath, [settee, 'version'], { env })
  const usages: Usage[] = []
  const cases = {
    'settee dev': () => start(settee, 'dev'),
    'ten more services': async () => void usages.push(await start<Usage>(large, 'ready')),
    'and the first request': async () => void usages.push(await start<Usage>(large, 'asked')),
    'or the first trace': async () => void usages.push(await start<Usage>(large, 'traces')),
  }
  const wanted = casesOf(options, ['start', 'restart'])
  for (const [name, call] of wanted.includes('start') ? Object.entries(cases) : []) {
    const { p50Ms, p99Ms } = await measure({ inFlight: 1, start: fromAsync(call) }, options)
    const figures = { p50Ms: p50Ms!, p99Ms: p99Ms!, ...medianOf(usages.splice(0)) }
    report.add({ case: name, system: 'settee', version, ours: true, figures })
  }
  if (!wanted.includes('restart')) return report.rows()
  await using project = await startProject(settee, flags, env)
  const cpuTimes: number[] = []
  const save = async (): Promise<void> => {
    const beforeUs = await project.readCpuUs()
    await project.save()
    cpuTimes.push((await project.readCpuUs()) - beforeUs)
  }
  const { p50Ms, p99Ms } = await measure({ inFlight: 1, start: fromAsync(save) }, options)
  const cpuUsPerOp = cpuTimes.toSorted((one, other) => one - other)[cpuTimes.length >> 1]!
  const figures = { p50Ms: p50Ms!, p99Ms: p99Ms!, cpuUsPerOp }
  report.add({ case: 'save to ready', system: 'settee', version, ours: true, figures })
  return report.rows()
}

/**
 * Resolves with the ready message of the process. SIGKILL keeps the shutdown out of the
 * measurement.
 */
async function start<Message>(script: string, ...args: readonly string[]): Promise<Message> {
  const stdio = ['ignore', 'ignore', 'inherit', 'ipc'] as const
  const child = fork(script, [...args, ...flags], { env, stdio: [...stdio] })
  const exited = once(child, 'exit')
  const ended = exited.then(() => {
    throw new Error(`${script} ended before it was ready`)
  })
  const [message] = (await Promise.race([once(child, 'message'), ended])) as [Message]
  child.kill('SIGKILL')
  await exited
  return message
}

function medianOf(usages: readonly Usage[]): Figures {
  if (usages.length === 0) return {}
  const middle = (of: (usage: Usage) => number): number =>
    usages.map(of).toSorted((one, other) => one - other)[(usages.length - 1) >> 1]!
  return {
    cpuUsPerOp: middle(({ cpuUs }) => cpuUs),
    bytesPerItem: middle(({ residentBytes }) => residentBytes),
  }
}
