/**
 * Benchmarks the queue with 1 KiB messages, each flushed to disk before it is confirmed. Each
 * server has its own process and files, and they run one after the other, so CPU time and memory
 * are measured per server. RocketMQ uses synchronous flush with the broker inside the proxy. The
 * same gRPC client calls both.
 *
 *     send       1, 64 and 512 in flight
 *     grpc-512   sends over gRPC with 512 in flight, in rounds, also against a bare Node server
 *     latency    from `send` to the handler, at 1,000 a second
 *     delayed    how late a million delayed messages arrive, due over ten minutes
 *     waiting    memory use with a backlog of a million messages
 *     recovery   time from a restart after a kill, with 10 GB, until the oldest message is handled
 *
 * Without a case the first three run, and with `--quick` all.
 */
import {
  casesOf,
  createReport,
  versionOf,
  type BenchOptions,
  type Figures,
  type Row,
} from '@settee/bench'
import { rocketMqVersion } from '../interop/rocketmq/server.ts'
import { measureGrpcSends } from './mq/grpc-sends.ts'
import { measureDelayed, measureRecovery, measureWaiting } from './mq/large-backlogs.ts'
import { startRocketMqBroker, startSettee, type Server } from './mq/servers.ts'
import { measureLatency, measureSends } from './mq/traffic.ts'

const compared = { send: measureSends, latency: measureLatency }
const alone = { delayed: measureDelayed, waiting: measureWaiting, recovery: measureRecovery }
const ways = ['gRPC', 'frames'] as const

export async function run(options: BenchOptions): Promise<Row[]> {
  const usual = [...Object.keys(compared), 'grpc-512']
  const all = [...usual, ...Object.keys(alone)]
  const wanted = casesOf(options, all, options.quick ? all : usual)
  const report = createReport('mq', options)
  const ours = { system: 'settee', version: await versionOf('@settee/mq'), ours: true }
  const theirs = { system: 'RocketMQ', version: rocketMqVersion, ours: false }

  async function* compare(
    start: (stack: AsyncDisposableStack) => Promise<Server>,
  ): AsyncGenerator<[string, Figures]> {
    await using stack = new AsyncDisposableStack()
    let server: Server | undefined
    for (const [name, measure] of Object.entries(compared)) {
      if (wanted.includes(name)) yield* measure((server ??= await start(stack)), options)
    }
  }

  for (const way of ways) {
    for await (const [name, figures] of compare((stack) => startSettee(stack, way))) {
      report.add({ ...ours, case: `${name}, ours over ${way}`, figures })
    }
  }
  for await (const [name, figures] of compare((stack) => startRocketMqBroker(stack, options))) {
    for (const way of ways) report.add({ ...theirs, case: `${name}, ours over ${way}`, figures })
  }
  if (wanted.includes('grpc-512')) await measureGrpcSends(report, options)
  for (const [key, measure] of Object.entries(alone)) {
    if (!wanted.includes(key)) continue
    await using stack = new AsyncDisposableStack()
    const [name, figures] = await measure(await startSettee(stack, 'frames'), options)
    report.add({ ...ours, case: name, figures })
  }
  return [...Map.groupBy(report.rows(), (row) => row.case).values()].flat()
}
