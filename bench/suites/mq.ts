/**
 * Benchmarks the queue with 1 KiB messages, each flushed to disk before it is confirmed. Each
 * server has its own process and files, and they take turns, so CPU time and memory
 * are measured per server. RocketMQ uses synchronous flush with the broker inside the proxy. The
 * same gRPC client calls both.
 *
 *     send       1, 64 and 512 in flight
 *     grpc-512   sends over gRPC with 512 in flight, also against a bare Node server
 *     latency    from `send` to the handler, at 1,000 a second
 *     remoting   sends and consumed messages of RocketMQ's Java client, 1 and 64 in flight;
 *                `remoting-alone` leaves RocketMQ out, for profiling
 *     delayed    how late a million delayed messages arrive, due over ten minutes
 *     waiting    memory use with a backlog of a million messages
 *     recovery   time from a restart after a kill, with 10 GB, until the oldest message is handled
 *     database   messages in PostgreSQL, against pg-boss and graphile-worker; runs only alone
 *
 * Without a case the first four run, and with `--quick` all but `remoting-alone` and `database`.
 */
import {
  casesOf,
  createReport,
  versionOf,
  type BenchOptions,
  type Report,
  type Row,
} from '@settee/bench'
import { addRounds, highestOf, inTurns } from '@settee/bench/rounds'
import { rocketMqVersion } from '../../interop/suites/rocketmq/server.ts'
import { measureDatabase } from './mq/database/cases.ts'
import { measureGrpcSends } from './mq/grpc-sends.ts'
import { measureDelayed, measureRecovery, measureWaiting } from './mq/large-backlogs.ts'
import { measureRemoting } from './mq/remoting.ts'
import { startRocketMqBroker, startSettee } from './mq/servers.ts'
import { prepareLatency, prepareSends, type Turns } from './mq/traffic.ts'

const compared = { send: prepareSends, latency: prepareLatency }
const alone = { delayed: measureDelayed, waiting: measureWaiting, recovery: measureRecovery }
const ways = ['gRPC', 'frames'] as const

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('mq', options)
  if (options.cases?.includes('database')) {
    await measureDatabase(report, options)
    return report.rows()
  }
  const usual = [...Object.keys(compared), 'grpc-512', 'remoting']
  const all = [...usual, ...Object.keys(alone)]
  const wanted = casesOf(
    options,
    [...all, 'remoting-alone', 'database'],
    options.quick ? all : usual,
  )
  const ours = { system: 'settee', version: await versionOf('@settee/mq'), ours: true }
  const preparations = Object.entries(compared).flatMap(([name, prepare]) =>
    wanted.includes(name) ? [prepare] : [],
  )
  if (preparations.length > 0) await compare(report, preparations, options)
  if (wanted.includes('grpc-512')) await measureGrpcSends(report, options)
  if (wanted.includes('remoting')) await measureRemoting(report, options, true)
  if (wanted.includes('remoting-alone')) await measureRemoting(report, options, false)
  for (const [key, measure] of Object.entries(alone)) {
    if (!wanted.includes(key)) continue
    await using stack = new AsyncDisposableStack()
    const [name, figures] = await measure(await startSettee(stack, 'frames'), options)
    report.add({ ...ours, case: name, figures })
  }
  return [...Map.groupBy(report.rows(), (row) => row.case).values()].flat()
}

async function compare(
  report: Report,
  preparations: readonly (typeof prepareSends)[],
  options: BenchOptions,
): Promise<void> {
  await using servers = new AsyncDisposableStack()
  const ours = { system: 'settee', version: await versionOf('@settee/mq'), ours: true }
  const theirs = { system: 'RocketMQ', version: rocketMqVersion, ours: false }
  const systems = [
    { names: ours, server: await startSettee(servers, 'gRPC'), comparedWays: ['gRPC'] },
    { names: ours, server: await startSettee(servers, 'frames'), comparedWays: ['frames'] },
    { names: theirs, server: await startRocketMqBroker(servers, options), comparedWays: ways },
  ]
  for (const prepare of preparations) {
    await using clients = new AsyncDisposableStack()
    const prepared: ((typeof systems)[number] & { turns: Turns })[] = []
    // The longest warm-up comes first, so that no server is idle for long before its first round.
    for (const one of systems.toReversed())
      prepared.unshift({ ...one, turns: await prepare(clients, one.server, options) })
    for (const title of Object.keys(prepared[0]!.turns)) {
      const all = await inTurns(prepared, options, ({ turns }) => turns[title]!())
      for (const [{ names, comparedWays }, rounds] of all) {
        const figures = 'maxMs' in rounds[0]! ? highestOf(rounds, 'maxMs') : {}
        for (const way of comparedWays)
          addRounds(report, { ...names, case: `${title}, ours over ${way}`, figures }, rounds)
      }
    }
  }
}
