/**
 * Measures each kind of job beside BullMQ's, from the enqueue until the end is durable. Settee has
 * its default settings, so it traces every job and keeps its outcome. BullMQ does neither.
 */
import { fromAsync, measure, versionOf } from '@settee/bench'
import type { BenchOptions, Figures, Report } from '@settee/bench'
import { addRounds, inTurns } from '@settee/bench/rounds'
import { familyCpuUsOf } from '@settee/bench/usage'
import { startRedis } from '@settee/databases/redis'
import { eventually } from '@settee/interop/report'
import { Queue, QueueEvents } from 'bullmq'
import { Redis } from 'ioredis'
import { createApp, jobs } from 'settee'
import { label, makeDataDir, startServer } from './settee.ts'
import { patienceMs, startChild, type System } from './system.ts'

const features = ['plain', 'unique', 'debounced', 'limited', 'awaited'] as const
type Feature = (typeof features)[number]

interface FeatureSystem extends Pick<System, 'label' | 'storePid' | 'worker' | 'openCount'> {
  /** Each gets a number that no other call has. */
  readonly operations: Record<Feature, (payload: object, number: number) => Promise<unknown>>
}

/** Four enqueues in a row share the key of a debounced job. */
const burstLength = 4
const debounceMs = 50
let lastNumber = 0

export async function measureFeatures(report: Report, options: BenchOptions): Promise<void> {
  for (const sizeKb of [1, 100]) {
    await using stack = new AsyncDisposableStack()
    const systems = [await startSettee(stack), await startBullMq(stack)]
    const payload = buildPayload(sizeKb * 1000)
    for (const inFlight of options.quick ? [64] : [64, 1]) {
      for (const feature of features) {
        const all = await inTurns(systems, options, (system, round) =>
          measureFeature(system, { feature, payload, inFlight, isFirst: round === 0 }, options),
        )
        const name = `${feature}, ${sizeKb} kB, ${inFlight} in flight`
        for (const [system, rounds] of all)
          addRounds(report, { ...system.label, case: name, figures: {} }, rounds)
      }
    }
  }
}

/** An order with as many lines as give this size as JSON. */
function buildPayload(sizeBytes: number): object {
  const lines = Array.from({ length: Math.round(sizeBytes / 100) }, (_, i) => ({
    sku: `SKU-${100_000 + 37 * i}`,
    title: `Article number ${i} of the spring catalogue`.padEnd(46, '.'),
    count: 1 + (i % 7),
    cents: 1999 + i,
  }))
  return { orderId: 20_270_101, lines }
}

async function measureFeature(
  system: FeatureSystem,
  load: { feature: Feature; payload: object; inFlight: number; isFirst: boolean },
  options: BenchOptions,
): Promise<Figures> {
  const { feature, payload, inFlight, isFirst } = load
  const operate = system.operations[feature]
  const { opsPerCpuSecond, cpuUsPerOp } = await measure(
    {
      ...(!options.quick && { warmUpMs: isFirst ? 3000 : 200, durationMs: 1500 }),
      inFlight,
      start: fromAsync(() => operate(payload, ++lastNumber)),
      processes: [system.worker, { cpuUs: async () => familyCpuUsOf(system.storePid) }],
      settled: () =>
        eventually('all have ended', async () => (await system.openCount()) === 0, patienceMs),
    },
    options,
  )
  return { opsPerCpuSecond: opsPerCpuSecond!, cpuUsPerOp: cpuUsPerOp! }
}

async function startSettee(stack: AsyncDisposableStack): Promise<FeatureSystem> {
  const server = await startServer(stack, await makeDataDir(stack))
  const argv = [`--url=${server.url}`, '--log.level=warn']
  const worker = await startChild(stack, 'features-process.ts', argv)
  const caller = await createApp({ name: 'caller' }).start({ argv })
  stack.defer(() => caller.stop())
  const { enqueue, result } = jobs(caller.context)
  const debounce = { delayMs: debounceMs }
  return {
    label,
    storePid: server.pid,
    worker,
    openCount: () => server.ask('openCount'),
    operations: {
      plain: (payload) => enqueue('plain', payload),
      unique: (payload, number) =>
        enqueue('plain', payload, { key: `u${number}`, unique: 'unfinished' }),
      debounced: (payload, number) => enqueue('plain', payload, { key: burstOf(number), debounce }),
      limited: (payload) => enqueue('limited', payload),
      awaited: async (payload) => result('awaited', (await enqueue('awaited', payload)).id),
    },
  }
}

async function startBullMq(stack: AsyncDisposableStack): Promise<FeatureSystem> {
  const redis = await startRedis({ args: ['--appendfsync', 'always'] })
  stack.defer(() => redis.stop())
  const connection = stack.adopt(new Redis(redis.url, { enableAutoPipelining: true }), (one) =>
    one.disconnect(),
  )
  const open = (name: string, removeOnComplete: boolean | number): Queue =>
    stack.adopt(new Queue(name, { connection, defaultJobOptions: { removeOnComplete } }), (one) =>
      one.close(),
    )
  // A job that is removed at once could be gone before its caller waits for it.
  const [plain, limited, awaited] = [
    open('plain', true),
    open('limited', true),
    open('awaited', 1000),
  ]
  const events = stack.adopt(
    new QueueEvents('awaited', { connection: { url: redis.url } }),
    (one) => one.close(),
  )
  await events.waitUntilReady()
  for (const emitter of [events, awaited]) emitter.setMaxListeners(0)
  const replace = { ttl: debounceMs, extend: true, replace: true }
  return {
    label: { system: 'BullMQ', version: await versionOf('bullmq'), ours: false },
    storePid: redis.pid,
    worker: await startChild(stack, 'features-process.ts', [redis.url]),
    async openCount() {
      const states = ['waiting', 'delayed', 'active', 'failed'] as const
      const counts = [plain, limited, awaited].map((one) => one.getJobCountByTypes(...states))
      return (await Promise.all(counts)).reduce((sum, count) => sum + count)
    },
    operations: {
      plain: (data) => plain.add('job', data),
      unique: (data, number) => plain.add('job', data, { deduplication: { id: `u${number}` } }),
      debounced: (data, number) =>
        plain.add('job', data, {
          delay: debounceMs,
          deduplication: { id: burstOf(number), ...replace },
        }),
      limited: (data) => limited.add('job', data),
      awaited: async (data) => (await awaited.add('job', data)).waitUntilFinished(events),
    },
  }
}

function burstOf(number: number): string {
  return `d${Math.floor(number / burstLength)}`
}
